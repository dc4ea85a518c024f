import { fstatSync, writeSync } from "node:fs";
import { performance } from "@raftkv/base/timers";
import { NUMERIC_SETTINGS } from "../settings/numeric/table.js";
import type { NumericValues } from "../settings/numeric/table.js";
import { LineOutput } from "./line-output.js";
import type { WriteNow } from "./line-output.js";

const EXIT_RETRY_MS = 5;

export type LogLimits = Pick<NumericValues, "logUnreadBytes" | "logExitWaitMs">;

/** Node.js's internal handle of a pipe, socket or terminal. Files and the streams of worker threads have none. */
interface WithHandle {
  readonly _handle?: { readonly setBlocking?: (blocks: boolean) => number } | null;
}

/** One output per file descriptor, shared by all nodes in the process so that partly written lines do not mix. */
const outputs = new Map<1 | 2, LineOutput>();
let limits: LogLimits = {
  logUnreadBytes: NUMERIC_SETTINGS.logUnreadBytes.default,
  logExitWaitMs: NUMERIC_SETTINGS.logExitWaitMs.default,
};

/** Returns the output for log lines. If a process runs several nodes, the limits of the last node apply. */
export function standardOutput(given: LogLimits = limits): LineOutput {
  limits = given;
  const output = outputOf(1);
  output.waitingBytesMax = limits.logUnreadBytes;
  return output;
}

export function droppedLines(): number {
  return outputs.get(1)?.dropped ?? 0;
}

/**
 * Makes every write to `process.stderr` non-blocking, including Node.js's own warnings, so that a stalled reader cannot
 * stop the process or delay its exit. Call this only in a process that runs nothing but a node.
 */
export function neverWaitForStandardError(): void {
  // If both streams have the same reader (`2>&1`, systemd), share one queue so that their lines stay in order.
  const output = outputOf(isSameFile(1, 2) ? 1 : 2);
  // `_writev` needs no override. A stream uses it only for writes that queue behind an unfinished one, and this
  // `_write` always finishes at once.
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
 * Returns a non-blocking writer, which sets O_NONBLOCK before every write. Setting the flag once is not enough: all
 * processes that share a pipe or socket share the flag, and any Node.js process among them clears it when it exits or
 * spawns a child. The writer uses an internal handle, because Node.js has no public API for the flag.
 */
function writerTo(fd: 1 | 2): WriteNow {
  const stream = fd === 1 ? process.stdout : process.stderr;
  const setBlocking = (blocks: boolean): void => void (stream as WithHandle)._handle?.setBlocking?.(blocks);
  return (bytes) => {
    setBlocking(false);
    try {
      return writeSync(fd, bytes);
    } finally {
      // Other programs that write to the terminal expect blocking writes.
      if (stream.isTTY) setBlocking(true);
    }
  };
}

/** Waits up to `logExitWaitMs` for a slow reader. The event loop has stopped, so this blocks the thread. */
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
  // `bigint` avoids a Node.js bug: after a non-bigint stat of a pipe, `realpathSync` stops early and imports fail.
  const first = fstatSync(one, { bigint: true });
  const second = fstatSync(other, { bigint: true });
  // Some systems report inode 0 for every pipe.
  return first.ino !== 0n && first.ino === second.ino && first.dev === second.dev;
}
