import { formatOf } from "@raftkv/fsm";
import type { Command } from "@raftkv/fsm";
import { readableData } from "../../group/serving.js";
import type { Serving } from "../../group/serving.js";
import { parseRecord } from "./record.js";
import type { BackupRecord } from "./record.js";

const FORMAT = formatOf({ kind: "backupNote", version: 1, text: "" });
const ATTEMPTS = 5;

/** Sends a command through the leader, and resolves to whether this member has applied it. */
export type Propose = (command: Command) => Promise<boolean>;

/**
 * Reads and updates the cluster's record of its backup (record.ts). The state machine stores the record as a versioned
 * text, the `backupNote`. An update is a compare-and-swap on that version, and is retried if another member wins.
 */
export class ReplicatedRecord {
  readonly clusterId: string;
  readonly #serving: Serving;
  readonly #propose: Propose;
  /** The note that the getter `stored` last saw. `#parsedRecord` caches its parsed text. */
  #lastNote = { version: 0, text: "" };
  #parsedRecord: BackupRecord | null = null;

  constructor(clusterId: string, serving: Serving, propose: Propose) {
    this.clusterId = clusterId;
    this.#serving = serving;
    this.#propose = propose;
  }

  /** There is no record until all members understand it (F10). */
  get isWritable(): boolean {
    return (readableData(this.#serving)?.machine.settings.logFormat ?? 0) >= FORMAT;
  }

  /** The record as it was last applied, which may be inherited from the cluster that this one was restored from. */
  get stored(): BackupRecord | null {
    const note = readableData(this.#serving)?.machine.backupNote ?? this.#lastNote;
    if (note !== this.#lastNote) [this.#lastNote, this.#parsedRecord] = [note, parseRecord(note)];
    return this.#parsedRecord;
  }

  /** This cluster's own record, or null. */
  get value(): BackupRecord | null {
    return this.stored?.clusterId === this.clusterId ? this.stored : null;
  }

  /** Stores what `change` makes of the current record, and returns false if that has failed or is uncertain. */
  async replace(change: (record: BackupRecord | null) => BackupRecord | null): Promise<boolean> {
    for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
      const next = change(this.value);
      const json = JSON.stringify(next);
      if (json === JSON.stringify(this.value)) return true;
      const note = { version: this.#lastNote.version + 1, text: next === null ? "" : json };
      if (!this.isWritable || !(await this.#propose({ kind: "backupNote", ...note }))) return false;
      if (json === JSON.stringify(this.value)) return true;
    }
    return false;
  }

  /** Like `replace`, but changes nothing if the record has been removed or made anew since `seen` was read. */
  update(seen: BackupRecord, change: (record: BackupRecord) => BackupRecord): Promise<boolean> {
    return this.replace((record) => (record?.sinceMs === seen.sinceMs ? change(record) : record));
  }
}
