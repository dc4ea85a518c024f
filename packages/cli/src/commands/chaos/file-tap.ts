import { closeSync, fstatSync, ftruncateSync, openSync, readSync, rmSync } from "node:fs";
import { join } from "node:path";
import { OutputLines } from "./output-lines.js";
import type { OnLine } from "./output-lines.js";

const POLL_MS = 10;
const READ_BYTES = 64 * 1024;
/** A tap skips ahead once it is this far behind, and a scratch file is emptied once it is this large. */
const BACKLOG_BYTES_MAX = 8 * 1024 * 1024;

interface TappedFile {
  /** The program writes to this descriptor. */
  readonly fd: number;
  /** The tap reads from this descriptor, and closes it at the end. */
  readonly reader: number;
  /** A scratch file is the tap's own. Any other is the user's, which the tap never changes. */
  readonly isScratch: boolean;
}

/** Reports the lines that a program adds to a file, as `tail -f` does. It never holds the program up. */
export class FileTap {
  /** The descriptor for the program. */
  readonly fd: number;
  readonly #reader: number;
  readonly #isScratch: boolean;
  readonly #lines: OutputLines;
  readonly #timer = setInterval(() => this.#read(READ_BYTES), POLL_MS).unref();
  /** The next read begins here. */
  #offset: number;

  /** Taps the user's file, to which `fd` writes. @throws {Error} if it may not be read, or the system has no /proc. */
  static ofUsersFile(fd: number, onLine: OnLine): FileTap {
    const reader = openSync(`/proc/self/fd/${fd}`, "r");
    return new FileTap({ fd, reader, isScratch: false }, onLine);
  }

  /** Taps a new file without a name, for output that goes nowhere else. */
  static scratch(directory: string, onLine: OnLine): FileTap {
    const path = join(directory, "output");
    const fd = openSync(path, "a+");
    rmSync(path);
    return new FileTap({ fd, reader: fd, isScratch: true }, onLine);
  }

  private constructor({ fd, isScratch, reader }: TappedFile, onLine: OnLine) {
    this.fd = fd;
    this.#reader = reader;
    this.#isScratch = isScratch;
    this.#lines = new OutputLines(onLine);
    this.#offset = fstatSync(reader).size;
  }

  /** Reports the lines that the file has by now. */
  catchUp(): void {
    this.#read(Infinity);
  }

  /** Leaves out what this process has just added to the user's file. It never writes to a scratch file. */
  skip(): void {
    if (!this.#isScratch) this.#offset = fstatSync(this.#reader).size;
  }

  /** Reports the rest of the output and closes the tap, once the run has ended. */
  finish(): void {
    clearInterval(this.#timer);
    this.catchUp();
    this.#lines.flush();
    closeSync(this.#reader);
  }

  #read(bytesMax: number): void {
    const { size } = fstatSync(this.#reader);
    // Somebody else has emptied the file, as `> /dev/stderr` does, so the tap starts again at its beginning.
    if (size < this.#offset) this.#offset = 0;

    // The tap skips to the last piece if it is far behind, or if the file is about to be emptied.
    const isFarBehind = size - this.#offset > BACKLOG_BYTES_MAX;
    const mustEmpty = this.#isScratch && size > BACKLOG_BYTES_MAX;
    if (isFarBehind || mustEmpty) this.#offset = Math.max(this.#offset, size - READ_BYTES);

    const bytes = Buffer.allocUnsafe(Math.min(size - this.#offset, bytesMax));
    const length = readSync(this.#reader, bytes, 0, bytes.length, this.#offset);
    this.#offset += length;

    // A large scratch file is emptied, so that a talkative program does not fill the disk.
    if (mustEmpty) {
      this.#offset = 0;
      ftruncateSync(this.fd);
    }
    this.#lines.add(bytes.subarray(0, length));
  }
}
