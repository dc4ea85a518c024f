// The command's process. `bin/raftkv.cjs` has set what must be set before anything is loaded.
import { runCommandLine } from "./command-line.js";
import { ENDING_SIGNALS, endAsFirstProcessBy, isHeard } from "./ending-signals.js";
import { EXIT } from "./exit-codes.js";
import { standardInput } from "./input/standard-input.js";

const isNode = process.argv[2] === "node";
// Tools send a container SIGHUP to have it read its files again, which must not cost the cluster a member.
endAsFirstProcessBy(isNode ? ["SIGINT", "SIGTERM"] : ENDING_SIGNALS);

/** How the command ends when standard output takes nothing more; null: it does. */
const output: { exit: number | null } = { exit: null };
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  if (output.exit !== null) return;
  // Whoever read our output has seen enough (`raftkv kv get k | head -c 1`): no error of ours.
  output.exit = error.code === "EPIPE" ? EXIT.done : EXIT.refused;
  if (output.exit !== EXIT.done)
    process.stderr.write(`error: standard output: ${error.message} (${error.code ?? "EIO"})\n`);
  // What stops nodes or takes files away when the terminal goes does so now.
  if (isHeard("SIGHUP")) process.emit("SIGHUP", "SIGHUP");
  else process.exit(output.exit);
});

// Nobody reads what is said about it, which is no reason to stop: the exit code tells as well.
process.stderr.on("error", () => undefined);

// Node.js would end with 1, which is an answer here. A node has a handler of its own, with more to tell apart.
if (!isNode) {
  process.on("uncaughtException", (error) => {
    process.stderr.write(`error: ${error.stack ?? error.message} (INTERNAL)\n`);
    process.exit(EXIT.brokenInvariant);
  });
}

/** npm and npx tell what they run in: there, `raftkv` alone would not be found. */
const commandName = process.env["npm_config_user_agent"] === undefined ? "raftkv" : "npx --no-install raftkv";

/** The folder that the shell is in may have been removed under it, as a node's directory is: what is not in there works all the same. */
function workingDirectory(): string {
  try {
    return process.cwd();
  } catch {
    return process.env["PWD"] ?? "/";
  }
}

const code = await runCommandLine(process.argv.slice(2), {
  out: process.stdout,
  err: process.stderr,
  input: standardInput(),
  env: process.env,
  cwd: workingDirectory(),
  commandName,
});
process.exitCode = output.exit === null || output.exit === EXIT.done ? code : output.exit;
