import { fstatSync, writeSync } from "node:fs";
import { performance } from "@raftkv/protocol/timers";
import { KNOBS } from "../settings/knobs.js";
import type { KnobValues } from "../settings/knobs.js";
import { LineOutput } from "./line-output.js";
import type { WriteNow } from "./line-output.js";

/** How long an ending process sleeps before it tries its reader again. */
const EXIT_RETRY_MS = 5;

export type LogLimits = Pick<KnobValues, "logUnreadBytes" | "logExitWaitMs">;

/** What Node.js keeps under a stream to a pipe, a socket or a terminal. There is none for a file, nor in a worker thread. */
interface WithHandle {
  readonly _handle?: { readonly setBlocking?: (blocks: boolean) => number } | null;
}

/** By file descriptor. All nodes of one process share them, or half a line of one could be followed by a line of another. */
const outputs = new Map<1 | 2, LineOutput>();
let limits: LogLimits = {
  logUnreadBytes: KNOBS.logUnreadBytes.default,
  logExitWaitMs: KNOBS.logExitWaitMs.default,
};

/** Standard output, for log lines. Of several nodes in one process the last one's limits count. */
export function standardOutput(given: LogLimits = limits): LineOutput {
  limits = given;
  const output = outputOf(1);
  output.waitingBytesMax = limits.logUnreadBytes;
  return output;
}

/** Log lines that this process has dropped. */
export function droppedLines(): number {
  return outputs.get(1)?.dropped ?? 0;
}

/**
 * From here on no write to `process.stderr` waits for its reader or keeps the process from ending, whoever makes it: Node.js
 * writes its own warnings there too. Only for a process that is a node and nothing else.
 */
export function neverWaitForStandardError(): void {
  // With one reader for both, as with `2>&1` and under systemd, the last words belong behind the log lines that still wait.
  const output = outputOf(isSameFile(1, 2) ? 1 : 2);
  // A stream gathers writes for `_writev` only while one is under way, and here each is done at once.
  process.stderr._write = (chunk: string | Uint8Array, _encoding, done): void => {
    output.write(chunk);
    done();
  };
}

function outputOf(fd: 1 | 2): LineOutput {
  const known = outputs.get(fd);
  if (known !== undefined) return known;
  if (outputs.size === 0) process.once("exit", flushAtExit);
  const output = new LineOutput(writerTo(fd), limits.logUnreadBytes);
  outputs.set(fd, output);
  return output;
}

/**
 * Whether a write waits is a flag (O_NONBLOCK) that all processes with the same pipe or socket share, and Node.js puts it back when
 * one of them ends or starts a child. So it is set before every write. Node.js has no public call for that.
 */
function writerTo(fd: 1 | 2): WriteNow {
  const stream = fd === 1 ? process.stdout : process.stderr;
  const setBlocking = (blocks: boolean): void => void (stream as WithHandle)._handle?.setBlocking?.(blocks);
  return (bytes) => {
    setBlocking(false);
    try {
      return writeSync(fd, bytes);
    } finally {
      // Everybody else who writes to a terminal expects to wait for it.
      if (stream.isTTY) setBlocking(true);
    }
  };
}

/** The event loop runs no more, so this sleeps: for a reader that is behind, and no longer than the limit for one that has stopped. */
function flushAtExit(): void {
  const untilMs = performance.now() + limits.logExitWaitMs;
  const neverChanged = new Int32Array(new SharedArrayBuffer(4));
  for (;;) {
    const flushed = [...outputs.values()].map((output) => output.flush());
    if (!flushed.includes("full") || performance.now() >= untilMs) return;
    Atomics.wait(neverChanged, 0, 0, EXIT_RETRY_MS);
  }
}

function isSameFile(one: number, other: number): boolean {
  // As bigints also because, behind a plain stat of a pipe, `realpathSync` of Node.js stops early and modules are not found.
  const [first, second] = [fstatSync(one, { bigint: true }), fstatSync(other, { bigint: true })];
  // A system that has no numbers for its pipes gives 0 to all.
  return first.ino !== 0n && first.ino === second.ino && first.dev === second.dev;
}
