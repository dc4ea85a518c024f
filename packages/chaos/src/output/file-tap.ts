import { closeSync, fstatSync, ftruncateSync, openSync, readSync, rmSync } from "node:fs";
import { join } from "node:path";
import { OutputLines } from "./output-lines.js";
import type { OnLine } from "./output-lines.js";

const POLL_MS = 10;
const READ_BYTES = 64 * 1024;
/** The file is emptied once it is this large, so that a talkative program does not fill the disk. */
const FILE_BYTES_MAX = 8 * 1024 * 1024;

/**
 * Takes output that goes nowhere else into a scratch file without a name. It reports the new lines as `tail -f` does,
 * and never holds the program up.
 */
export class FileTap {
  /** The descriptor for the program. */
  readonly fd: number;
  readonly #lines: OutputLines;
  readonly #timer: NodeJS.Timeout;
  /** The next read begins here. */
  #offset = 0;

  constructor(directory: string, onLine: OnLine) {
    const path = join(directory, "output");
    this.fd = openSync(path, "a+");
    rmSync(path);
    this.#lines = new OutputLines(onLine);
    this.#timer = setInterval(() => this.#read(READ_BYTES), POLL_MS).unref();
  }

  /** Reports the rest of the output and closes the tap, once the run has ended. */
  finish(): void {
    clearInterval(this.#timer);
    this.#read(Infinity);
    this.#lines.flush();
    closeSync(this.fd);
  }

  #read(bytesMax: number): void {
    const { size } = fstatSync(this.fd);
    // Somebody else has emptied the file, as `> /dev/stderr` does, so the tap starts again at its beginning.
    if (size < this.#offset) this.#offset = 0;

    // The tap skips to the last piece if the file is about to be emptied.
    const mustEmpty = size > FILE_BYTES_MAX;
    if (mustEmpty) this.#offset = Math.max(this.#offset, size - READ_BYTES);

    const bytes = Buffer.allocUnsafe(Math.min(size - this.#offset, bytesMax));
    const length = readSync(this.fd, bytes, 0, bytes.length, this.#offset);
    this.#offset += length;

    if (mustEmpty) {
      this.#offset = 0;
      ftruncateSync(this.fd);
    }
    this.#lines.add(bytes.subarray(0, length));
  }
}
