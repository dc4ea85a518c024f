/** Returns a warning if `FSM_SYNC_MODE` was given the prefix that every other variable has. */
export function ignoredVariables(environment: Readonly<Record<string, string | undefined>>): string[] {
  return environment["RAFTKV_FSM_SYNC_MODE"]?.trim()
    ? ["RAFTKV_FSM_SYNC_MODE has no effect: the variable is FSM_SYNC_MODE, without the prefix"]
    : [];
}
