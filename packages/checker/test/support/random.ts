/** Returns the command that reproduces a failure. */
export function replayLine(seed: number, grep: string): string {
  return `RAFTKV_SEED=${seed} npx mocha 'packages/checker/dist-test/**/*.test.js' -g '${grep}'`;
}
