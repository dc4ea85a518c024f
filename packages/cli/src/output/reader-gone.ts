import { constants, fstatSync, openSync } from "node:fs";
import { Socket } from "node:net";
import type { SocketConstructorOpts } from "node:net";
import type { Output } from "@raftkv/base/command";

const POLL_MS = 250;

/**
 * Exits when the reader of standard output goes away, even while nothing is being printed, as GNU `tail -f` does. Use
 * it only for commands that just print. A command that holds a lock or copies data must keep running.
 */
export function endWithReader({ out }: Output): void {
  if (out !== process.stdout) return;
  // See standard-input.ts for why `bigint` is needed.
  const kind = fstatSync(1, { bigint: true });
  if (kind.isSocket()) setInterval(writeNothing, POLL_MS).unref();
  else if (kind.isFIFO()) watchPipe();
}

/** Probes a socket with an empty write, which fails if the peer has closed. This does not work on a pipe. */
function writeNothing(): void {
  if (process.stdout.writableLength === 0) process.stdout.write("");
}

interface TcpBinding {
  readonly TCP: new (type: number) => { open(fd: number): number };
  readonly constants: { readonly SOCKET: number };
}

/**
 * Detects that the pipe has lost its reader. Node.js notices this only on a descriptor that it is reading from, so we
 * start a read on our end of the pipe. That end is write-only and a pipe handle would refuse to read it, so it is
 * wrapped in a TCP handle. If this trick fails, the process still exits at its next write.
 */
function watchPipe(): void {
  try {
    const binding = (process as unknown as { binding(name: string): TcpBinding }).binding("tcp_wrap");
    const handle = new binding.TCP(binding.constants.SOCKET);
    // The pipe is reopened because libuv allows one handle per descriptor, and standard output already has one.
    if (handle.open(openSync("/dev/fd/1", constants.O_WRONLY | constants.O_NONBLOCK)) !== 0) return;
    const socket = new Socket({ handle, readable: true, writable: false } as SocketConstructorOpts);
    socket.on("error", readerGone).resume().unref();
  } catch (error) {
    // Opening a named pipe fails with ENXIO if it has no reader.
    if ((error as NodeJS.ErrnoException).code === "ENXIO") readerGone();
  }
}

/** Emits EPIPE, so that main.ts exits just as it does after a failed write. */
function readerGone(): void {
  process.stdout.emit("error", Object.assign(new Error("the reader has gone"), { code: "EPIPE" }));
}

const NEEDS_READER = new WeakSet<Output["out"]>();

/** Makes a closed pipe an error, for a command whose output is of use only if it is complete. */
export function requireReader({ out }: Output): void {
  NEEDS_READER.add(out);
}

export function needsReader(out: Output["out"]): boolean {
  return NEEDS_READER.has(out);
}
