// The command's entry point. `bin/raftkv.cjs` runs first and configures Node.js.
import { endLookupsWith } from "@raftkv/client/internal/names";
import { HEEDED_SIGNALS, IGNORES_HANGUP, endAsFirstProcessBy, hasHandler } from "@raftkv/launcher";
import { EXIT } from "@raftkv/base/command";
import { runCommandLine } from "./command-line.js";
import { inheritedDescriptors } from "./base/descriptors.js";
import { standardInput } from "./input/files/standard-input.js";
import { needsReader } from "./output/reader-gone.js";

const descriptors = process.argv.includes("--") ? inheritedDescriptors() : [];
const isNode = process.argv[2] === "node";
// A node does not exit on SIGHUP as a container's PID 1, because tools send that signal to request a reload.
endAsFirstProcessBy(isNode ? ["SIGINT", "SIGTERM"] : HEEDED_SIGNALS);
if (IGNORES_HANGUP) process.on("SIGHUP", () => undefined);

/** The exit code to use after standard output has failed, or null while it works. */
const output: { exit: number | null } = { exit: null };
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  if (output.exit !== null) return;
  // A reader that closes the pipe early, as in `raftkv kv get k | head -c 1`, is not an error, except for a backup.
  output.exit = error.code === "EPIPE" && !needsReader(process.stdout) ? EXIT.done : EXIT.refused;
  if (output.exit !== EXIT.done)
    process.stderr.write(`error: standard output: ${error.message} (${error.code ?? "EIO"})\n`);
  // Some commands clean up on SIGHUP, by stopping nodes or deleting files. Emitting SIGHUP runs that cleanup now.
  const signal = IGNORES_HANGUP ? "SIGTERM" : "SIGHUP";
  if (hasHandler(signal)) process.emit(signal, signal);
  else process.exit(output.exit);
});

// A failure to write to standard error is ignored, because the exit code still reports the result.
process.stderr.on("error", () => undefined);

// On a crash Node.js would exit with 1, which raftkv uses for negative answers such as "key not found". This handler
// exits with another code. A node is excluded because it installs its own handler.
if (!isNode) {
  process.on("uncaughtException", (error) => {
    process.stderr.write(`error: ${error.stack ?? error.message} (INTERNAL)\n`);
    process.exit(EXIT.brokenInvariant);
  });
}

/** npm and npx set this variable. A user who runs the command through them may not have `raftkv` on the PATH. */
const commandName = process.env["npm_config_user_agent"] === undefined ? "raftkv" : "npx --no-install raftkv";

/** Returns the working directory, falling back to $PWD so that commands still work if it has been deleted. */
function workingDirectory(): string {
  try {
    return process.cwd();
  } catch {
    return process.env["PWD"] ?? "/";
  }
}

// A lookup that no name server answers must not keep a command running beyond its time limit (C25).
const finished = new AbortController();
if (!isNode) endLookupsWith(finished.signal);

// `then` is used because the bundle is CommonJS, which has no top-level await. The exit code is preset to a failure, in
// case the event loop runs empty before the command has finished.
process.exitCode = EXIT.brokenInvariant;
void runCommandLine(process.argv.slice(2), {
  out: process.stdout,
  err: process.stderr,
  input: standardInput(),
  env: process.env,
  cwd: workingDirectory(),
  commandName,
  descriptors,
}).then((code) => {
  finished.abort();
  return (process.exitCode = output.exit === null || output.exit === EXIT.done ? code : output.exit);
});
