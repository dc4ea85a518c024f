// The keys of one job lie far apart in an export (docs/reference/queues.md). A worker that saw its entry first would find
// no data, or finish the job before its id is marked as taken. Each job is therefore written in one transaction (C15).
import { compare } from "@raftkv/client";
import { isNameInLine } from "@raftkv/client/internal";
import type { Compare } from "@raftkv/client/internal";
import { decodeJob, isEntryName } from "@raftkv/client/queue-layout";
import type { ExportEntry } from "./export-reader.js";
import { counted } from "../input/numbers.js";
import type { KeyBatches } from "./key-batches.js";
import { ifAbsent } from "./key-changes.js";
import { quoted } from "./naming.js";

/** All names in this file are Latin-1, so that any bytes survive. */
const QUEUE_KEY = /^(.*?queues\/[^/]+\/v1\/)(claim|claimed|cron|dead|delay|due|job|payload)\/(.+)$/s;
const CLAIM = /^[0-9a-f]{16}\/\d+$/;

interface Job {
  /** The common prefix of the queue's keys. */
  readonly root: string;
  readonly id: string;
  /** The key under `job` comes first, if the job has one. */
  readonly entries: [ExportEntry, ...ExportEntry[]];
}

interface Skipped {
  count: number;
  example: string;
}

export class JobImport {
  /** The number of keys of the jobs that were left out so far. */
  leftOutKeys = 0;
  readonly #batches: KeyBatches;
  readonly #warn: (text: string) => void;
  /** The queues of which the export has shown a job. */
  readonly #roots = new Set<string>();
  /** The keys that hold a job back, by the key of the job's entry. */
  readonly #delays = new Map<string, ExportEntry>();
  /** The jobs whose data is still to come, by the key of that data. */
  readonly #incomplete = new Map<string, Job>();
  readonly #claims: { readonly entry: ExportEntry; readonly root: string }[] = [];
  readonly #taken: Skipped = { count: 0, example: "" };
  readonly #schedules: Skipped = { count: 0, example: "" };
  readonly #withoutData: Skipped = { count: 0, example: "" };

  constructor(batches: KeyBatches, warn: (text: string) => void) {
    this.#batches = batches;
    this.#warn = warn;
  }

  get leftOutJobs(): number {
    return this.#taken.count + this.#withoutData.count;
  }

  /** Resolves with false if the entry is no part of a job, and must be written as it is. */
  async add(entry: ExportEntry): Promise<boolean> {
    const key = entry.key.toString("latin1");
    const [, root = "", kind, rest = ""] = QUEUE_KEY.exec(key) ?? [];
    if ((kind === "claim" || kind === "claimed") && CLAIM.test(rest)) {
      this.#claims.push({ entry, root });
      return true;
    }
    // A schedule that the cluster has may have run since the export, and would run that time again (C19).
    if (kind === "cron") {
      const onSkipped = (): void => {
        this.leftOutKeys += 1;
        this.#schedules.count += 1;
        this.#schedules.example ||= quoted(entry.key);
      };
      await this.#batches.add({ ...ifAbsent([entry.key], [entry]), onSkipped });
      return true;
    }
    // These keys are derived from the entries, so that no id is taken without its job.
    if (kind === "job") return this.#roots.has(root);
    if (kind === "delay" && isNameInLine(rest)) {
      this.#delays.set(`${root}due/${rest}`, entry);
      return true;
    }
    if (kind === "dead" || (kind === "due" && isNameInLine(rest)))
      return this.#addJob(entry, root, rest, kind === "dead");
    const job = this.#incomplete.get(key);
    if (job === undefined) return false;
    this.#incomplete.delete(key);
    job.entries.push(entry);
    await this.#write(job, this.#taken);
    return true;
  }

  /** Writes the jobs whose data the export lacks or has shown too early, if the cluster has that data. */
  async end(): Promise<void> {
    await this.#batches.endTransaction();
    for (const [key, job] of this.#incomplete)
      await this.#write(job, this.#withoutData, [compare(bytesOf(key)).version.greaterThan(0)]);
    await this.#batches.endTransaction();
    for (const { entry, root } of this.#claims) await this.#writeClaim(entry, root);
    await this.#batches.flush();
    this.#report(this.#taken, "whose id the queue already has");
    this.#report(this.#withoutData, "whose data is not in the export");
    this.#report(this.#schedules, "whose name the queue already has", "schedule");
  }

  async #addJob(entry: ExportEntry, root: string, rest: string, isDead: boolean): Promise<boolean> {
    const stored = decodeJob(entry.value);
    if (stored.isDamaged === true) return false;
    this.#roots.add(root);
    const id = isDead || stored.id === null ? rest : Buffer.from(stored.id).toString("latin1");
    const pointer = { ...entry, key: bytesOf(`${root}job/${id}`), value: bytesOf(isDead ? "" : rest) };
    const job: Job = { root, id, entries: isDead || stored.id !== null ? [pointer, entry] : [entry] };
    const delay = this.#delays.get(entry.key.toString("latin1"));
    if (delay !== undefined) job.entries.push(delay);
    if (stored.data.length > 0) await this.#write(job, this.#taken);
    else this.#incomplete.set(`${root}payload/${id}`, job);
    return true;
  }

  /** A job that the queue has stays as it is, because it may be running, and a second entry would run it twice. */
  #write({ entries, id, root }: Job, skipped: Skipped, further: readonly Compare[] = []): Promise<void> {
    const holders = isEntryName(id) ? [`${root}job/${id}`, `${root}due/${id}`] : [`${root}job/${id}`];
    const onSkipped = (): void => {
      skipped.count += 1;
      this.leftOutKeys += entries.length;
      skipped.example ||= `${quoted(bytesOf(id))} in ${quoted(bytesOf(root))}`;
    };
    return this.#batches.add({ ...ifAbsent(holders.map(bytesOf), entries, further), onSkipped });
  }

  /** A claim lists another cluster's revisions. If one matched by chance, its job would lose an attempt. */
  #writeClaim(entry: ExportEntry, root: string): Promise<void> {
    const versions = entry.value.toString("latin1").matchAll(/^(\S+) (\d{1,15})$/gm);
    const holdsNothing = Array.from(versions, ([, name, revision]) =>
      compare(bytesOf(`${root}due/${name}`)).modRevision.notEquals(Number(revision)),
    );
    return this.#batches.add(ifAbsent([entry.key], [entry], holdsNothing));
  }

  #report({ count, example }: Skipped, why: string, noun = "job"): void {
    if (count > 0) this.#warn(`left out ${counted(count, noun)} ${why}, such as ${example}`);
  }
}

function bytesOf(text: string): Buffer {
  return Buffer.from(text, "latin1");
}
