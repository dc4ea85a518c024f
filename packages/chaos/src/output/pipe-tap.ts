// Passes a program's output on to a stream, and reports its lines. The output takes this way:
//   program → named pipe → three `cat`s → this process → the stream
// The pipe is a named one, because the pipes of Node.js are sockets, on which `echo > /dev/stderr` fails. The `cat`s
// empty it even while this process is busy, because a Node.js program drops at its exit what did not fit in the pipe.
import { execFileSync, spawn } from "node:child_process";
import { closeSync, constants, fstatSync, openSync, rmSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { waitUntil } from "@raftkv/launcher";
import { OutputLines } from "./output-lines.js";
import type { OnLine } from "./output-lines.js";

/** A slow reader of the stream holds the program up once it is this far behind. */
const BACKLOG_BYTES_MAX = 8 * 1024 * 1024;
/** A pipe that is still open this long after its run belongs to a daemon. */
const DRAIN_MS = 1_000;
/** The pipe to a file is made blocking again this often. */
const BLOCK_EVERY_MS = 10;
const ENV = { PATH: `/usr/bin:/bin:${process.env["PATH"]}` };
/**
 * One `cat` would soon block, because the socket to this process holds only some hundred short writes. The other two
 * are there only to make room: each adds a pipe and a buffer. If this process is killed, a fourth discards the
 * output, so that a daemon does not block on the full pipe.
 */
const CATS = "cat | cat | { cat || exec cat >/dev/null; }";

export const fdOf = (stream: NodeJS.WritableStream): number | undefined => (stream as { fd?: number }).fd;

/** Returns whether the reader of a stream is so far behind that the program must wait. */
export const isBehind = (stream: NodeJS.WritableStream): boolean =>
  (stream as Writable).writableLength > BACKLOG_BYTES_MAX;

/**
 * A tap serves one run. `finish` is called when that run has ended. A daemon of the run may keep the pipe open, and the
 * tap then goes on working. `close` is called last, before this process exits.
 */
export class PipeTap {
  /** The descriptor for the program. */
  readonly fd: number;
  readonly #closeFd: () => void;
  readonly #into: NodeJS.WritableStream;
  readonly #lines: OutputLines;
  /** The output of the last `cat`. */
  readonly #source: Readable;
  /** It is set during `finish`, so that the end of the output is taken in time although the reader is slow. */
  #ignoresBacklog = false;

  /** @throws {Error} if no named pipe can be made. */
  constructor(directory: string, into: NodeJS.WritableStream, onLine: OnLine) {
    const path = join(directory, "pipe");
    execFileSync("mkfifo", [path], { stdio: "ignore", env: ENV });
    // The pipe is opened for reading too, so that the program gets no SIGPIPE if this process is killed.
    this.fd = openSync(path, constants.O_RDWR);
    const reader = openSync(path, constants.O_RDONLY);
    rmSync(path);
    this.#source = spawnShell(CATS, reader, "pipe") as Readable;
    closeSync(reader);
    this.#closeFd = leadsToFile(into) ? keepBlocking(this.fd) : () => closeSync(this.fd);
    this.#into = into;
    this.#lines = new OutputLines(onLine);
    this.#source.on("data", (bytes: Buffer) => void this.#pass(bytes));
  }

  /** Whether more output may come. */
  get isOpen(): boolean {
    return this.#source.readable;
  }

  /** Passes the rest of the run's output on. */
  async finish(): Promise<void> {
    this.#closeFd();
    this.#ignoresBacklog = true;
    await waitUntil(() => !this.isOpen, { limitMs: DRAIN_MS, everyMs: 1 });
    this.#ignoresBacklog = false;
    this.#lines.flush();
  }

  /** Lets another `cat` take over for a daemon that outlives this process, which would block on a full pipe. */
  close(): void {
    // `read` hands what Node.js has buffered to the "data" listener. The new `cat` would never see those bytes.
    this.#source.read();
    if (this.isOpen) spawnShell("exec cat", this.#source, fdOf(this.#into) ?? "ignore");
    this.#source.destroy();
  }

  /** Passes one piece on, and takes no other while the reader is behind. */
  async #pass(bytes: Buffer): Promise<void> {
    this.#into.write(bytes);
    this.#lines.add(bytes);
    this.#source.pause();
    const mayGoOn = (): boolean => !isBehind(this.#into) || this.#ignoresBacklog || !this.isOpen;
    await waitUntil(mayGoOn, { limitMs: Infinity });
    // One piece is taken in each turn of the event loop, so that a flood does not delay the faults.
    setImmediate(() => this.#source.resume());
  }
}

function leadsToFile(stream: NodeJS.WritableStream): boolean {
  const fd = fdOf(stream);
  return fd !== undefined && fstatSync(fd).isFile();
}

/**
 * Makes writes to a full pipe wait instead of failing with EAGAIN, since a program that was sent to a file expects no
 * such error. This must be repeated, because every Node.js process sets O_NONBLOCK for all that share its output.
 * Node.js has no public API for that flag. Returns a function that stops, and closes `fd`.
 */
function keepBlocking(fd: number): () => void {
  const socket: Socket & { _handle?: { setBlocking?: (blocks: boolean) => number } } = new Socket({
    fd,
    readable: false,
  });
  const block = (): void => void socket._handle?.setBlocking?.(true);
  block();
  const timer = setInterval(block, BLOCK_EVERY_MS).unref();
  return () => {
    clearInterval(timer);
    socket.destroy();
  };
}

/** Starts a shell that may outlive this process. Returns its output if `into` is "pipe". */
function spawnShell(
  line: string,
  from: number | Readable,
  into: number | "pipe" | "ignore",
): Readable | null {
  const child = spawn("/bin/sh", ["-c", line], { stdio: [from, into, "ignore"], detached: true, env: ENV });
  child.on("error", () => undefined).unref();
  return child.stdout;
}
