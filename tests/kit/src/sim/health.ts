// Runs the code of `raftkv health` in the driver, so that a simulated operator waits for what a real one does.
import { createRequire } from "node:module";
import { join } from "node:path";
import { ROOT } from "./bundle.js";
import type { SimulatedCluster } from "./cluster.js";

/** A simulation needs this as its `guest` to run `health`. */
export const HEALTH = "packages/cli/src/commands/health.ts";
/** The driver has no terminal. */
export const HEALTH_IMPORTS = { "node:tty": { isatty: () => false } };

type Run = (context: object, argv: object) => Promise<number>;

interface Parser {
  parseSync(words: readonly string[]): object;
}

interface Command {
  register(parser: Parser, chosen: { runs(run: Run): (argv: object) => void }, heading: object): Parser;
}

export interface Verdict {
  readonly exitCode: number;
  /** Both streams, and the error if there was one. */
  readonly output: string;
}

/** Parses the flags once, and returns a function that runs the command against the given endpoints. */
export function healthCommand(
  { product }: SimulatedCluster,
  flags: readonly string[],
): (endpoints: readonly string[]) => Promise<Verdict> {
  const yargs = createRequire(join(ROOT, "packages/cli/package.json"))("yargs/yargs") as () => Parser;
  let action: (context: object) => Promise<number>;
  const runs = (run: Run) => (argv: object) => void (action = (context) => run(context, argv));
  (product.guest as Command)
    .register(yargs(), { runs }, { usage: "health", describe: "" })
    .parseSync(["health", ...flags]);
  return async (endpoints) => {
    let output = "";
    const stream = { write: (text: string) => Boolean((output += text)) };
    const env = { RAFTKV_ENDPOINTS: endpoints.join() };
    try {
      return { exitCode: await action({ out: stream, err: stream, env, cwd: "/" }), output };
    } catch (error) {
      const { exitCode, message } = error as Error & { readonly exitCode?: number };
      if (exitCode === undefined) throw error;
      return { exitCode, output: output + message };
    }
  };
}
