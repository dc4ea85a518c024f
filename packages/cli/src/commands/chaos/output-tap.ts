import { execFileSync, spawn } from "node:child_process";
import { closeSync, constants, fstatSync, openSync, readSync, rmSync } from "node:fs";
import type { Stats } from "node:fs";
import { StringDecoder } from "node:string_decoder";
import { stripVTControlCharacters } from "node:util";
import { LINE_LENGTH_MAX } from "./timeline.js";

const POLL_MS = 10;
const ENV = { PATH: `/usr/bin:/bin:${process.env["PATH"]}` };

const fdOf = (stream: NodeJS.WritableStream): number | undefined => (stream as { fd?: number }).fd;

/** Returns what a stream leads to, or null if it has no descriptor. */
export function statsOf(stream: NodeJS.WritableStream): Stats | null {
  const fd = fdOf(stream);
  return fd === undefined ? null : fstatSync(fd);
}

/**
 * Passes a program's output on, and reports its lines. The program writes to a named pipe, because the pipes of
 * Node.js are sockets, on which `echo > /dev/stderr` fails.
 */
export class OutputTap {
  /** The descriptor for the program. */
  readonly fd: number;
  readonly #reader: number;
  readonly #into: NodeJS.WritableStream;
  readonly #onLine: (line: string) => void;
  readonly #buffer = Buffer.alloc(1024 * 1024);
  readonly #decoder = new StringDecoder();
  readonly #timer: NodeJS.Timeout;
  #openLine = "";

  /** @throws {Error} if no named pipe can be made at `path`. */
  constructor(path: string, into: NodeJS.WritableStream, onLine: (line: string) => void) {
    execFileSync("mkfifo", [path], { stdio: "ignore", env: ENV });
    // The pipe is opened for reading too, so that the program gets no SIGPIPE if this process is killed.
    this.fd = openSync(path, constants.O_RDWR);
    this.#reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    rmSync(path);
    this.#into = into;
    this.#onLine = onLine;
    this.#timer = setInterval(() => this.#read(), POLL_MS).unref();
  }

  /** Reports all that has been written, even a line without its end. */
  flush(): void {
    this.#read();
    if (this.#openLine !== "") this.#onLine(stripVTControlCharacters(this.#openLine));
    this.#openLine = "";
  }

  close(): void {
    clearInterval(this.#timer);
    closeSync(this.fd);
    // `cat` takes over the reading for a daemon that outlives this process, which would block on a full pipe.
    if (this.#read() !== 0)
      spawn("cat", {
        stdio: [this.#reader, fdOf(this.#into) ?? "ignore", "ignore"],
        detached: true,
        env: ENV,
      })
        .on("error", () => undefined)
        .unref();
    closeSync(this.#reader);
  }

  /** Returns the number of bytes, which is 0 once no writer is left, or null if the pipe is merely empty. */
  #read(): number | null {
    let bytes: Buffer;
    try {
      bytes = Buffer.from(this.#buffer.subarray(0, readSync(this.#reader, this.#buffer)));
    } catch {
      return null;
    }
    this.#into.write(bytes);
    const lines = (this.#openLine + this.#decoder.write(bytes)).split(/\r?\n/);
    this.#openLine = (lines.pop() ?? "").slice(0, LINE_LENGTH_MAX);
    for (const line of lines) this.#onLine(stripVTControlCharacters(line));
    return bytes.length;
  }
}
