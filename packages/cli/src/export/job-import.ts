// Imports the jobs of work queues. A job's keys (see `Layout`) lie far apart in an export, whose order is: claims,
// `dead/`, `delay/`, `due/`, `job/`, `payload/`. A worker that saw the `due/` key first would find no data, or would
// finish the job before its id is reserved. So each job's keys are written in one transaction (C15).
import { compare } from "@raftkv/client";
import { JOB_KEY, isNameInLine, rootOf } from "@raftkv/client/internal";
import type { Compare } from "@raftkv/client/internal";
import { Layout, decodeJob, isEntryName } from "@raftkv/client/queue-layout";
import { counted } from "@raftkv/base/command";
import type { ExportEntry } from "./export-reader.js";
import type { KeyBatches } from "./key-batches.js";
import { ifAbsent } from "./key-changes.js";
import { quoted } from "./naming.js";

const CLAIM = /^[0-9a-f]{16}\/\d+$/;

interface Job {
  readonly layout: Layout;
  readonly id: string;
  readonly isOnce: boolean;
  /** The key under `job` comes first, if the job has one. */
  readonly entries: [ExportEntry, ...ExportEntry[]];
}

interface SkipTally {
  count: number;
  example: string;
}

/** Relies on the key order above: a job is written when its `due/` or `dead/` key arrives, or else with its payload. */
export class JobImport {
  /** The number of keys of the jobs that were left out so far. */
  leftOutKeys = 0;
  /** The entries among those that the cluster may have just so, as after an earlier import. */
  readonly leftOut: ExportEntry[] = [];
  readonly #batches: KeyBatches;
  readonly #warn: (text: string) => void;
  readonly #fence: readonly Compare[];
  /** The prefixes of the queues for which a job has been seen. */
  readonly #roots = new Set<string>();
  /** The `delay/` keys, by the key of the entry that each one delays. */
  readonly #delays = new Map<string, ExportEntry>();
  /** The jobs that still wait for their `payload/` key, by that key. */
  readonly #awaitingPayload = new Map<string, Job>();
  readonly #claims: { readonly entry: ExportEntry; readonly layout: Layout }[] = [];
  readonly #skippedDuplicates: SkipTally = { count: 0, example: "" };
  readonly #skippedSchedules: SkipTally = { count: 0, example: "" };
  readonly #skippedWithoutData: SkipTally = { count: 0, example: "" };

  /** @param fence the compares that must hold for any job to be written. */
  constructor(batches: KeyBatches, warn: (text: string) => void, fence: readonly Compare[] = []) {
    this.#fence = fence;
    this.#batches = batches;
    this.#warn = warn;
  }

  get leftOutJobs(): number {
    return this.#skippedDuplicates.count + this.#skippedWithoutData.count;
  }

  /** Resolves with false if the entry is no part of a job, and must be written as it is. */
  async add(entry: ExportEntry): Promise<boolean> {
    // Keys are Latin-1 here, so that any bytes survive.
    const key = entry.key.toString("latin1");
    const [, namespace, name = "", kind, rest = ""] = JOB_KEY.exec(key) ?? [];
    const layout = new Layout(name, namespace);
    if ((kind === "claim" || kind === "claimed") && CLAIM.test(rest)) {
      this.#claims.push({ entry, layout });
      return true;
    }
    if (kind === "cron") {
      await this.#writeSchedule(entry);
      return true;
    }
    // The export's `job/` keys are dropped and rebuilt in `#addJob`, so that no id is reserved without its job.
    if (kind === "job") return this.#roots.has(rootOf(layout));
    if (kind === "item") return true;
    if (kind === "delay" && isNameInLine(rest)) {
      this.#delays.set(layout.due + rest, entry);
      return true;
    }
    if (kind === "dead" || (kind === "due" && isNameInLine(rest)))
      return this.#addJob(entry, layout, rest, kind === "dead");
    // Any other key belongs to a job only if it is a payload that a job is waiting for.
    const job = this.#awaitingPayload.get(key);
    if (job === undefined) return false;
    this.#awaitingPayload.delete(key);
    job.entries.push(entry);
    await this.#write(job, this.#skippedDuplicates);
    return true;
  }

  /**
   * Finishes the import. A job whose payload did not follow its entry is written only if the cluster has that payload.
   * The workers' claims are written last.
   */
  async end(): Promise<void> {
    await this.#batches.endTransaction();
    for (const [key, job] of this.#awaitingPayload)
      await this.#write(job, this.#skippedWithoutData, [compare(bytesOf(key)).version.greaterThan(0)]);
    await this.#batches.endTransaction();
    for (const { entry, layout } of this.#claims) await this.#writeClaim(entry, layout);
    await this.#batches.flush();
    this.#report(this.#skippedDuplicates, "whose id the queue already has");
    this.#report(this.#skippedWithoutData, "whose data is not in the export");
    this.#report(this.#skippedSchedules, "whose name the queue already has", "schedule");
  }

  async #addJob(entry: ExportEntry, layout: Layout, rest: string, isDead: boolean): Promise<boolean> {
    const decodedJob = decodeJob(entry.value);
    if (decodedJob.isDamaged === true) return false;
    this.#roots.add(rootOf(layout));
    // The key's name is the id if the job is dead, or if its value has no id.
    const id = isDead || decodedJob.id === null ? rest : Buffer.from(decodedJob.id).toString("latin1");
    const needsReservation = isDead || decodedJob.id !== null;
    const reservation = { ...entry, key: bytesOf(layout.job + id), value: bytesOf(isDead ? "" : rest) };
    const isOnce = decodedJob.extras?.once === true;
    const job: Job = { layout, id, isOnce, entries: needsReservation ? [reservation, entry] : [entry] };
    const delay = this.#delays.get(entry.key.toString("latin1"));
    if (delay !== undefined) job.entries.push(delay);
    if (decodedJob.data.length > 0) await this.#write(job, this.#skippedDuplicates);
    else this.#awaitingPayload.set(layout.payload + id, job);
    return true;
  }

  /**
   * Writes a job unless the queue has its id. The existing job may be running, and a second entry would run it twice.
   * The write also requires `extraCompares`, and `tally` counts the job if it is left out.
   */
  #write(
    { entries, id, isOnce, layout }: Job,
    tally: SkipTally,
    extraCompares: readonly Compare[] = [],
  ): Promise<void> {
    // An id that has the form of an entry's name may also be taken by a job without a `job/` key.
    const conflictingKeys = isEntryName(id) ? [layout.job + id, layout.due + id] : [layout.job + id];
    if (isOnce) conflictingKeys.push(layout.result + id);
    const onSkipped = (): void => {
      tally.count += 1;
      this.leftOutKeys += entries.length;
      this.leftOut.push(...entries);
      tally.example ||= `${quoted(bytesOf(id))} in ${quoted(bytesOf(rootOf(layout)))}`;
    };
    return this.#batches.add({
      ...ifAbsent(conflictingKeys.map(bytesOf), entries, [...extraCompares, ...this.#fence]),
      onSkipped,
    });
  }

  /** An existing schedule is kept. It may have fired since the export, and would fire for that time again (C19). */
  #writeSchedule(entry: ExportEntry): Promise<void> {
    const onSkipped = (): void => {
      this.leftOutKeys += 1;
      this.leftOut.push(entry);
      this.#skippedSchedules.count += 1;
      this.#skippedSchedules.example ||= quoted(entry.key);
    };
    return this.#batches.add({ ...ifAbsent([entry.key], [entry]), onSkipped });
  }

  /**
   * A worker's claim names jobs by their revisions in the source cluster. It is written only if none of those matches a
   * job here by chance, because that job would lose an attempt.
   */
  #writeClaim(entry: ExportEntry, layout: Layout): Promise<void> {
    const versions = entry.value.toString("latin1").matchAll(/^(\S+) (\d{1,15})$/gm);
    const holdsNothing = Array.from(versions, ([, name, revision]) =>
      compare(bytesOf(`${layout.due}${name}`)).modRevision.notEquals(Number(revision)),
    );
    return this.#batches.add(ifAbsent([entry.key], [entry], holdsNothing));
  }

  #report({ count, example }: SkipTally, why: string, noun = "job"): void {
    if (count > 0) this.#warn(`left out ${counted(count, noun)} ${why}, such as ${example}`);
  }
}

function bytesOf(text: string): Buffer {
  return Buffer.from(text, "latin1");
}
