// A tap reports the lines of one run's output. The program writes to the kind of thing that it would have without the
// tap, because a full pipe makes writes fail that a file would take, and `> /dev/stderr` empties a file but no pipe.
import { execFileSync, spawn } from "node:child_process";
import {
  closeSync,
  constants,
  fstatSync,
  ftruncateSync,
  openSync,
  readSync,
  rmSync,
  statSync,
} from "node:fs";
import type { Stats } from "node:fs";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { StringDecoder } from "node:string_decoder";
import { stripVTControlCharacters } from "node:util";
import { waitUntil } from "../../cluster-dir/wait.js";
import { LINE_LENGTH_MAX } from "./timeline.js";

const POLL_MS = 10;
const READ_BYTES = 64 * 1024;
/** A slow reader holds the program up once it is this far behind. The tap of a file skips ahead instead. */
const BACKLOG_BYTES_MAX = 8 * 1024 * 1024;
/** A pipe that is still open this long after its run belongs to a daemon. */
const DRAIN_MS = 1_000;
const ENV = { PATH: `/usr/bin:/bin:${process.env["PATH"]}` };
/** Each `cat` adds a pipe and a buffer. The socket behind the last one holds only some hundred short writes. */
const PUMP = "cat | cat | cat";

type OnLine = (line: string) => void;

const fdOf = (stream: NodeJS.WritableStream): number | undefined => (stream as { fd?: number }).fd;

export const isBehind = (stream: NodeJS.WritableStream): boolean =>
  (stream as Writable).writableLength > BACKLOG_BYTES_MAX;

/** Returns what a stream leads to, or null if it has no descriptor. */
export function statsOf(stream: NodeJS.WritableStream): Stats | null {
  const fd = fdOf(stream);
  return fd === undefined ? null : fstatSync(fd);
}

/** Opens a tap for output that goes to `into`. @throws {Error} if it needs a named pipe, and none can be made. */
export function openTap(
  directory: string,
  into: NodeJS.WritableStream,
  onLine: OnLine,
  { keepsFile }: { readonly keepsFile: boolean },
): FileTap | PipeTap {
  const [fd = -1, stats] = [fdOf(into), statsOf(into)];
  if (stats?.isCharacterDevice() && stats.rdev === statSync("/dev/null").rdev)
    return FileTap.scratch(directory, onLine);
  try {
    if (keepsFile && stats?.isFile()) return new FileTap(fd, openSync(`/proc/self/fd/${fd}`, "r"), onLine);
  } catch {
    // The file may not be read, or the system has no /proc.
  }
  return new PipeTap(directory, into, onLine);
}

class Lines {
  readonly #onLine: OnLine;
  readonly #decoder = new StringDecoder();
  #openLine = "";

  constructor(onLine: OnLine) {
    this.#onLine = onLine;
  }

  add(bytes: Buffer): void {
    const lines = (this.#openLine + this.#decoder.write(bytes)).split(/\r?\n/);
    this.#openLine = (lines.pop() ?? "").slice(0, LINE_LENGTH_MAX);
    for (const line of lines) this.#onLine(stripVTControlCharacters(line));
  }

  /** Reports a last line that has no end. */
  flush(): void {
    if (this.#openLine !== "") this.add(Buffer.from("\n"));
  }
}

/** Reads along in a file that the program writes itself. */
export class FileTap {
  /** The descriptor for the program. */
  readonly fd: number;
  readonly #reader: number;
  readonly #lines: Lines;
  readonly #timer = setInterval(() => this.#read(READ_BYTES), POLL_MS).unref();
  #offset: number;

  /** @param reader is `fd` itself only for a scratch file, which is emptied whenever it has grown large. */
  constructor(fd: number, reader: number, onLine: OnLine) {
    this.fd = fd;
    this.#reader = reader;
    this.#lines = new Lines(onLine);
    this.#offset = fstatSync(reader).size;
  }

  /** Opens a tap for output that goes nowhere else. */
  static scratch(directory: string, onLine: OnLine): FileTap {
    const path = join(directory, "output");
    const fd = openSync(path, "a+");
    rmSync(path);
    return new FileTap(fd, fd, onLine);
  }

  catchUp(): void {
    this.#read(Infinity);
  }

  /** Leaves out what this process has just added to the file. */
  skip(): void {
    if (this.fd !== this.#reader) this.#offset = fstatSync(this.#reader).size;
  }

  /** Reports the rest of the output, once the run has ended. */
  finish(): void {
    clearInterval(this.#timer);
    this.catchUp();
    this.#lines.flush();
    closeSync(this.#reader);
  }

  #read(bytesMax: number): void {
    const { size } = fstatSync(this.#reader);
    if (size < this.#offset) this.#offset = 0;
    const isLarge = this.fd === this.#reader && size > BACKLOG_BYTES_MAX;
    if (isLarge || size - this.#offset > BACKLOG_BYTES_MAX)
      this.#offset = Math.max(this.#offset, size - READ_BYTES);
    const bytes = Buffer.allocUnsafe(Math.min(size - this.#offset, bytesMax));
    const length = readSync(this.#reader, bytes, 0, bytes.length, this.#offset);
    this.#offset = isLarge ? 0 : this.#offset + length;
    if (isLarge) ftruncateSync(this.fd);
    this.#lines.add(bytes.subarray(0, length));
  }
}

/**
 * Passes output on through a named pipe, because the pipes of Node.js are sockets, on which `echo > /dev/stderr` fails.
 * `cat` empties it even while this process is busy, because a Node.js program drops at its exit what did not fit.
 */
export class PipeTap {
  /** The descriptor for the program. */
  readonly fd: number;
  readonly #into: NodeJS.WritableStream;
  readonly #lines: Lines;
  readonly #source: Readable;
  #isFinishing = false;

  constructor(directory: string, into: NodeJS.WritableStream, onLine: OnLine) {
    const path = join(directory, "pipe");
    execFileSync("mkfifo", [path], { stdio: "ignore", env: ENV });
    // The pipe is opened for reading too, so that the program gets no SIGPIPE if this process is killed.
    this.fd = openSync(path, constants.O_RDWR);
    const reader = openSync(path, constants.O_RDONLY);
    rmSync(path);
    this.#source = start(PUMP, reader, "pipe") as Readable;
    closeSync(reader);
    this.#into = into;
    this.#lines = new Lines(onLine);
    this.#source.on("data", (bytes: Buffer) => void this.#pass(bytes));
  }

  get isOpen(): boolean {
    return this.#source.readable;
  }

  /** Passes the rest of the output on, once the run has ended. */
  async finish(): Promise<void> {
    closeSync(this.fd);
    this.#isFinishing = true;
    await waitUntil(() => !this.isOpen, { limitMs: DRAIN_MS, everyMs: 1 });
    this.#isFinishing = false;
    this.#lines.flush();
  }

  /** Lets another `cat` take over for a daemon that outlives this process, which would block on a full pipe. */
  close(): void {
    this.#source.read();
    if (this.isOpen) start("exec cat", this.#source, fdOf(this.#into) ?? "ignore");
    this.#source.destroy();
  }

  async #pass(bytes: Buffer): Promise<void> {
    this.#into.write(bytes);
    this.#lines.add(bytes);
    this.#source.pause();
    await waitUntil(() => !isBehind(this.#into) || this.#isFinishing || !this.isOpen, { limitMs: Infinity });
    // One piece is taken in each turn of the event loop, so that a flood does not delay the faults.
    setImmediate(() => this.#source.resume());
  }
}

function start(line: string, from: number | Readable, into: number | "pipe" | "ignore"): Readable | null {
  const child = spawn("/bin/sh", ["-c", line], { stdio: [from, into, "ignore"], detached: true, env: ENV });
  child.on("error", () => undefined).unref();
  return child.stdout;
}
