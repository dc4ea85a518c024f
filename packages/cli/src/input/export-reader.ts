import type { Readable } from "node:stream";
import { badLine, parseExportLine } from "../export-format.js";
import { linesOf } from "./json-lines.js";
import { counted } from "./numbers.js";
import { SeenKeys } from "./seen-keys.js";

/** A file that was pasted twice would fill the screen; the rest is counted. */
const REPEATS_NAMED = 10;

export interface ExportEntry {
  readonly key: Buffer;
  readonly value: Buffer;
  /** An earlier line has this key, which is therefore no further one. */
  readonly isRepeated: boolean;
}

/** Reads an export, which somebody may have edited, and keeps count of what it holds. */
export class ExportReader {
  /** How many keys the head announces. */
  total = 0;
  /** Lines with a key, so far. */
  count = 0;
  /** Those of them that are left out. */
  withLease = 0;
  /** Whether the last line was read: without it the export was cut off. */
  isEnded = false;
  readonly #warn: (text: string) => void;
  readonly #seen = new SeenKeys();
  #repeats = 0;

  constructor(warn: (text: string) => void) {
    this.#warn = warn;
  }

  /** What is to be put, in its order. @throws {CliError} BAD_INPUT, naming the line; as `linesOf`. */
  async *entries(input: Readable): AsyncGenerator<ExportEntry, void, undefined> {
    let headNumber: number | null = null;
    for await (const { text, number } of linesOf(input)) {
      if (this.isEnded) throw badLine(number, "stands behind the export's end: import one export at a time");
      const line = parseExportLine(text, number, headNumber === null);
      if (line.kind === "head") {
        headNumber = number;
        this.total = line.keys;
      } else if (line.kind === "end") this.#end(line.keys, number);
      else {
        this.count += 1;
        // Put without its lease the key would stay for good, and a lock with it; where it is still there, it is somebody's.
        if (line.hasLease) this.withLease += 1;
        else yield { key: line.key, value: line.value, isRepeated: this.#isRepeated(line.key, number) };
      }
    }
    if (this.#repeats > REPEATS_NAMED) this.#warn(`${this.#repeats} lines in all repeat a key`);
    if (this.isEnded && this.total !== this.count)
      this.#warn(`line ${headNumber} counts ${counted(this.total, "key")}, but the export has ${this.count}`);
  }

  #end(keys: number, number: number): void {
    this.isEnded = true;
    if (keys === this.count) return;
    throw badLine(
      number,
      `counts ${counted(keys, "key")}, but the export has ${this.count}: ` +
        `if lines were ${keys < this.count ? "added" : "removed"} on purpose, write "keys":${this.count} there and in the head`,
    );
  }

  #isRepeated(key: Buffer, number: number): boolean {
    const before = this.#seen.add(key, number);
    if (before === null) return false;
    this.#repeats += 1;
    if (this.#repeats <= REPEATS_NAMED)
      this.#warn(`line ${number} has the same key as line ${before}: the later value counts`);
    return true;
  }
}
