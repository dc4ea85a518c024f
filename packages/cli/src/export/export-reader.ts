import { counted } from "@raftkv/base/command";
import { LINE_FIELDS, parseExportLine } from "./export-format.js";
import type { FurtherCounts } from "./export-format.js";
import { badLine, fieldsOf } from "./line-fields.js";
import type { RecordLine, StreamLine } from "./stream-lines.js";
import { linesOf } from "../input/files/lines.js";
import type { Fields } from "./line-fields.js";

/** The warnings are capped, so that a file from another program does not flood the terminal. */
const UNKNOWN_FIELDS_NAMED = 20;

export interface ExportEntry {
  readonly kind: "entry";
  readonly key: Buffer;
  readonly value: Buffer;
  /** The remaining lifetime, or 0 if the key does not expire. */
  readonly ttlMs: number;
  readonly line: number;
}

/** Reads and validates an export, which may have been edited by hand, and counts its contents. */
export class ExportReader {
  /** The number of keys according to the header. */
  total = 0;
  /** The number of key lines read so far. */
  count = 0;
  /** The number of keys that were skipped because they have a lease. */
  withLease = 0;
  streams = 0;
  records = 0;
  /** Whether the end line has been read. An export without it is truncated. */
  isEnded = false;
  readonly #warn: (text: string) => void;

  /** The expected sequence number of the next record, or null before the first stream. */
  #nextSeq: number | null = null;

  constructor(warn: (text: string) => void) {
    this.#warn = warn;
  }

  /** Yields the keys, streams and records to import, in order. @throws {CliError} BAD_INPUT, TOO_LARGE. */
  async *entries(
    input: AsyncIterable<unknown>,
  ): AsyncGenerator<ExportEntry | StreamLine | RecordLine, void, undefined> {
    const unknown = new UnknownFields(this.#warn);
    let headNumber: number | null = null;
    for await (const { text, number } of linesOf(input)) {
      if (this.isEnded) throw badLine(number, "follows the export's end line: import one export at a time");
      const fields = fieldsOf(text, number);
      const line = parseExportLine(fields, number, headNumber === null);
      unknown.check(fields, LINE_FIELDS[line.kind], number);
      switch (line.kind) {
        case "head":
          headNumber = number;
          this.total = line.keys;
          break;
        case "entry": {
          const { hasLease, key, ttlMs, value } = line;
          this.count += 1;
          // Leases are not exported, and a lock that is imported without its lease would never expire.
          if (hasLease) this.withLease += 1;
          else yield { kind: "entry", key, value, ttlMs, line: number };
          break;
        }
        case "stream":
        case "record":
          yield this.#checkSequence(line, number);
          break;
        case "end":
          this.#end(line, number);
      }
    }

    if (this.isEnded && this.total !== this.count)
      this.#warn(`line ${headNumber} counts ${counted(this.total, "key")}, but the export has ${this.count}`);
  }

  #checkSequence(line: StreamLine | RecordLine, number: number): StreamLine | RecordLine {
    if (line.kind === "stream") {
      this.streams += 1;
      this.#nextSeq = line.first;
      return line;
    }
    if (this.#nextSeq === null) throw badLine(number, "is a record, but no stream line precedes it");
    if (line.seq !== this.#nextSeq)
      throw badLine(
        number,
        `has the record ${line.seq} where ${this.#nextSeq} was expected: a stream has no gaps`,
      );
    this.#nextSeq += 1;
    this.records += 1;
    return line;
  }

  /** Checks the end line. Its `leftOut` is the number of keys that the header counted but the export then skipped. */
  #end(line: FurtherCounts & { readonly keys: number }, number: number): void {
    this.isEnded = true;
    this.total -= line.leftOut;
    requireCount("key", { stated: line.keys, actual: this.count }, number);
    requireCount("stream", { stated: line.streams, actual: this.streams }, number);
    requireCount("record", { stated: line.records, actual: this.records }, number);
  }
}

function requireCount(
  noun: "key" | "stream" | "record",
  { actual, stated }: { readonly stated: number; readonly actual: number },
  line: number,
): void {
  if (stated === actual) return;
  const edited = stated < actual ? "added" : "removed";
  const where = noun === "key" ? "there and in the header" : "there";
  const advice = `if lines were ${edited} on purpose, write "${noun}s":${actual} ${where}`;
  throw badLine(line, `counts ${counted(stated, noun)}, but the export has ${actual}: ${advice}`);
}

/** Warns once about each unknown field. It is not an error, because other programs may write exports too. */
class UnknownFields {
  readonly #warn: (text: string) => void;
  readonly #warned = new Set<string>();

  constructor(warn: (text: string) => void) {
    this.#warn = warn;
  }

  check(fields: Fields, knownFields: readonly string[], line: number): void {
    for (const name in fields) {
      if (knownFields.includes(name) || this.#warned.has(name) || this.#warned.size > UNKNOWN_FIELDS_NAMED)
        continue;
      this.#warned.add(name);
      const ignored = `line ${line} has the field ${JSON.stringify(name)}, which is ignored here and in later lines`;
      if (this.#warned.size > UNKNOWN_FIELDS_NAMED)
        this.#warn(`further fields are ignored from line ${line} on`);
      else this.#warn(`${ignored}: the known fields are ${knownFields.join(", ")}`);
    }
  }
}
