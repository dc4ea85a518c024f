import { execFileSync, spawn } from "node:child_process";
import { constants, openSync, rmSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import { StringDecoder } from "node:string_decoder";
import { stripVTControlCharacters } from "node:util";
import { waitUntil } from "@raftkv/launcher";
import { LINE_LENGTH_MAX } from "../report/timeline.js";

/** A pipe that is still open this long after its run belongs to a daemon. */
const DRAIN_MS = 1_000;
const BLOCK_EVERY_MS = 10;
const ENV = { PATH: `/usr/bin:/bin:${process.env["PATH"]}` };

/**
 * A pipe that reports the lines which a run writes to it, and passes them on to a stream, as `tee` does. It is a named
 * pipe, because those of Node.js are sockets, on which `echo > /dev/stderr` fails. In a file that would erase lines.
 */
export class Tap {
  /** The descriptor for the program. */
  readonly fd: number;
  #source: Socket;
  readonly #closeFd: () => void;
  readonly #into: NodeJS.WritableStream | undefined;
  readonly #onLine: (line: string) => void;
  readonly #decoder = new StringDecoder();
  /** The start of a line whose end has not come yet. It is cut short, so that it cannot fill the memory. */
  #openLine = "";
  #isFinishing = false;

  constructor(directory: string, onLine: (line: string) => void, into?: NodeJS.WritableStream) {
    const path = join(directory, "pipe");
    execFileSync("mkfifo", [path], { env: ENV });
    const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    // The program can read its end too, so that it gets no SIGPIPE if this process is killed.
    this.fd = openSync(path, constants.O_RDWR);
    rmSync(path);
    this.#closeFd = keepBlocking(this.fd);
    this.#into = into;
    this.#onLine = onLine;
    this.#source = this.#listen(new Socket({ fd, writable: false }));
  }

  /** Whether more output may come. */
  get isOpen(): boolean {
    return this.#source.readable;
  }

  #listen(source: Socket): Socket {
    return source.unref().on("data", (bytes: Buffer) => {
      source.pause();
      this.#report(this.#decoder.write(bytes));
      if (this.#into?.write(bytes) === false && !this.#isFinishing) this.#into.once("drain", this.#resume);
      else this.#resume();
    });
  }

  /** One piece is taken in each turn of the event loop, so that a flood does not delay the faults. */
  readonly #resume = (): void => void setImmediate(() => this.#source.resume());

  /** Takes the rest of the output once the run has ended, however slow the stream's reader is. */
  async finish(): Promise<void> {
    this.#closeFd();
    this.#isFinishing = true;
    this.#into?.off("drain", this.#resume);
    this.#source.resume();
    await waitUntil(() => !this.isOpen, { limitMs: DRAIN_MS, everyMs: 1 });
    this.#isFinishing = false;
    if (this.isOpen) {
      // A daemon's output goes through a `cat` from now on, which keeps the pipe empty if this process is killed.
      const relay = this.#handOver(this.#into === undefined ? "ignore" : "pipe");
      if (relay !== null) this.#source = this.#listen(relay);
    }
    if (this.#openLine !== "") this.#report("\n");
  }

  /**
   * Lets a daemon's output bypass this process, which it outlives. This must come last: a child that shares the
   * stream's descriptor makes it blocking, so that a slow reader would hold up the faults.
   */
  close(): void {
    if (this.isOpen) this.#handOver((this.#into as { fd?: number } | undefined)?.fd ?? "ignore");
  }

  /** Leaves the source to a `cat`, and returns its output if `into` is "pipe". */
  #handOver(into: number | "pipe" | "ignore"): Socket | null {
    // `read` passes what Node.js has buffered to the "data" listener.
    this.#source.read();
    const cat = spawn("/bin/sh", ["-c", "cat || exec cat >/dev/null"], {
      stdio: [this.#source, into, "ignore"],
      detached: true,
      env: ENV,
    });
    cat.on("error", () => undefined).unref();
    this.#source.destroy();
    return (cat.stdout as Socket | undefined) ?? null;
  }

  #report(text: string): void {
    const lines = (this.#openLine + text).split(/\r?\n/);
    this.#openLine = (lines.pop() ?? "").slice(0, LINE_LENGTH_MAX);
    for (const line of lines) this.#onLine(stripVTControlCharacters(line));
  }
}

/**
 * Makes writes to a full pipe wait, since a program that fails with EAGAIN would be blamed for it. Every Node.js process
 * sets O_NONBLOCK for all that share its output, and there is no public API to clear it. The result closes `fd`.
 */
function keepBlocking(fd: number): () => void {
  const socket: Socket & { _handle?: { setBlocking(blocks: boolean): void } } = new Socket({
    fd,
    readable: false,
  });
  const block = (): void => socket._handle?.setBlocking(true);
  block();
  const timer = setInterval(block, BLOCK_EVERY_MS).unref();
  return () => {
    clearInterval(timer);
    socket.destroy();
  };
}
