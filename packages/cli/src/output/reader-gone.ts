import { constants, fstatSync, openSync } from "node:fs";
import { Socket } from "node:net";
import type { SocketConstructorOpts } from "node:net";
import type { Output } from "./output.js";

const LOOK_MS = 250;

/**
 * Ends the process when whoever reads its standard output has gone, also while nothing is printed, as GNU `tail -f` does.
 * It is for commands that do nothing but print: one that holds a lock or copies data must go on.
 */
export function endWithReader({ out }: Output): void {
  if (out !== process.stdout) return;
  // With bigint, for the reason that standard-input.ts gives.
  const kind = fstatSync(1, { bigint: true });
  if (kind.isSocket()) setInterval(writeNothing, LOOK_MS).unref();
  else if (kind.isFIFO()) watchPipe();
}

/** A socket whose other end is closed refuses even an empty write. A pipe does not. */
function writeNothing(): void {
  if (process.stdout.writableLength === 0) process.stdout.write("");
}

interface TcpBinding {
  readonly TCP: new (type: number) => { open(fd: number): number };
  readonly constants: { readonly SOCKET: number };
}

/**
 * The kernel tells of a pipe without a reader by poll(2), which Node.js offers only as a part of reading. Its pipes refuse to
 * read a descriptor that is open for writing, but its TCP handles take any. Where that fails, the next write still ends the process.
 */
function watchPipe(): void {
  try {
    const binding = (process as unknown as { binding(name: string): TcpBinding }).binding("tcp_wrap");
    const handle = new binding.TCP(binding.constants.SOCKET);
    // libuv allows one handle for each descriptor, and standard output has its own.
    if (handle.open(openSync("/dev/fd/1", constants.O_WRONLY | constants.O_NONBLOCK)) !== 0) return;
    const socket = new Socket({ handle, readable: true, writable: false } as SocketConstructorOpts);
    socket.on("error", readerGone).resume().unref();
  } catch (error) {
    // A named pipe that has no reader cannot be opened.
    if ((error as NodeJS.ErrnoException).code === "ENXIO") readerGone();
  }
}

/** main.ts ends the process as it does behind a write that has failed. */
function readerGone(): void {
  process.stdout.emit("error", Object.assign(new Error("the reader has gone"), { code: "EPIPE" }));
}
