// The quotas of prefixes, and the exact count of the keys and bytes under each (F19). A key counts for every prefix
// that it begins with, and its bytes are those of the key and of its current value.
import { QUOTA_LIMITS } from "@raftkv/protocol/internal";
import type { QuotaChange, QuotaFigures, QuotaStatus } from "@raftkv/protocol/internal";
import type { MutationBatch, PlacedPut, Store } from "@raftkv/store";
import { readName, writeName } from "../auth/users-change.js";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import { compareBytes, nameOf } from "../bytes/bytes.js";
import { rangeOfKey } from "../bytes/key-range.js";
import { LOOPS_FORMAT, SUCCESSORS_FORMAT } from "../command/log-format.js";
import { refused } from "../command/result.js";
import type { CommandResult, Refused } from "../command/result.js";
import { changedLimits, overQuota, readLimits, writeLimits } from "./quota-limits.js";

const PREFIX_QUOTAS_MAX = 10_000;
/** One entry counts at most this much of what a prefix holds already, because later entries have to wait (C5). */
const PAGE = { limit: 5_000, maxBytes: 4 * 1024 * 1024 };
/** These are the keys of a queue's stored format. Each job has one under `due/`, `dead/` or `result/`. */
const QUEUE_KEY =
  /queues\/[^/]+\/v1\/(?:time\0|(?:(due|dead|result)|claim|claimed|claimer|control|cron|delay|job|payload|progress|quota|rate)\/)/;

interface Use {
  keys: number;
  bytes: number;
}

const NOTHING: Readonly<Use> = { keys: 0, bytes: 0 };

/** The keys from `uncounted` on are not in the figures. It is null once all are. */
export interface Count extends Use {
  uncounted: Uint8Array | null;
}

interface PrefixQuota extends Count {
  readonly name: string;
  limits: QuotaFigures;
}

/** A node of the tree of prefixes, which has a level for each byte. A lookup thus costs the same for any number. */
interface Branch {
  quota: PrefixQuota | null;
  readonly next: Map<number, Branch>;
}

/** A key that is about to be written, and the length of its value, or null if it is deleted. */
export type PlannedWrite = readonly [key: Uint8Array, valueBytes: number | null];

export class PrefixQuotas {
  readonly #byName = new Map<string, PrefixQuota>();
  #root: Branch = { quota: null, next: new Map() };
  /** An entry may write over several turns, and a checkpoint in between must not see its changes in the figures. */
  readonly #unsettled = new Map<PrefixQuota, Use>();
  readonly #logFormat: () => number;

  constructor(logFormat: () => number) {
    this.#logFormat = logFormat;
  }

  get size(): number {
    return this.#byName.size;
  }

  list(): QuotaStatus[] {
    return Array.from(this.#byName.values(), ({ name, limits, keys, bytes, uncounted }) => ({
      scope: "prefix",
      name,
      limits,
      used: { keys, bytes },
      isCounted: uncounted === null,
    }));
  }

  covers({ keySource, keyFrom, keyTo }: PlacedPut): boolean {
    let branch: Branch | undefined = this.#root;
    for (let at = keyFrom; branch?.quota === null && at < keyTo; at++)
      branch = branch.next.get(keySource[at] ?? 0);
    return branch !== undefined && branch.quota !== null;
  }

  changing(key: Uint8Array, sizeBefore: number | null, sizeAfter: number | null): void {
    const counting = this.#quotasOf(key).filter(
      ({ uncounted }) => uncounted === null || compareBytes(key, uncounted) < 0,
    );
    tally(this.#unsettled, counting, sizeBefore, sizeAfter);
  }

  /** Must be called in the event-loop turn in which an entry takes effect. */
  settle(): void {
    if (this.#unsettled.size === 0) return;
    for (const [quota, { keys, bytes }] of this.#unsettled) {
      quota.keys += keys;
      quota.bytes += bytes;
    }
    this.#unsettled.clear();
  }

  refusePut(key: Uint8Array, valueBytes: number, batch: MutationBatch): Refused | null {
    if (this.#byName.size === 0) return null;
    const plan = new Plan();
    this.#plan(plan, [key, valueBytes], batch);
    return plan.refusal(this.#logFormat());
  }

  /** Judges the net effect of writes to distinct keys. It yields after each, because there may be 100,000. */
  *refuseWrites(writes: Iterable<PlannedWrite>, batch: MutationBatch): Generator<void, Refused | null, void> {
    if (this.#byName.size === 0) return null;
    const plan = new Plan();
    for (const write of writes) yield this.#plan(plan, write, batch);
    return plan.refusal(this.#logFormat());
  }

  /** Counts the next page of the keys that a prefix holds already. No entry may be applied in the meantime. */
  async countMore({ name: prefix, limits }: QuotaChange, store: Store): Promise<Count | null> {
    const quota = this.#byName.get(nameOf(prefix));
    const start = quota === undefined ? prefix : quota.uncounted;
    if (start === null || changedLimits(quota?.limits, limits) === null) return null;
    const { entries, more } = await store.range({
      range: { start, end: endOf(prefix) },
      ...PAGE,
      isForEntry: true,
    });
    const keys = (quota?.keys ?? 0) + entries.length;
    const bytes = entries.reduce((sum, { key, value }) => sum + key.length + value.length, quota?.bytes ?? 0);
    const last = more ? entries.at(-1) : undefined;
    return { keys, bytes, uncounted: last === undefined ? null : rangeOfKey(last.key).end };
  }

  /** `count` is the result of `countMore`. */
  change(change: QuotaChange, count: Count | null): CommandResult {
    const name = nameOf(change.name);
    const quota = this.#byName.get(name);
    const limits = changedLimits(quota?.limits, change.limits);
    if (limits === null) this.#remove(name);
    else if (quota !== undefined) Object.assign(quota, { limits }, count);
    else if (this.size >= PREFIX_QUOTAS_MAX)
      return refused("TOO_LARGE", { prefixQuotasMax: PREFIX_QUOTAS_MAX });
    else if (count !== null) this.#add({ name, limits, ...count });
    return {
      kind: "quotaChange",
      existed: quota !== undefined,
      isCounted: (count?.uncounted ?? null) === null,
    };
  }

  write(writer: ByteWriter): void {
    writer.list([...this.#byName.values()], (_, { name, limits, keys, bytes, uncounted }) => {
      writeName(writer, name);
      writeLimits(writer, "prefix", limits);
      writer.varint(keys);
      writer.varint(bytes);
      // The first page is counted at once, so `uncounted` follows a key and is never empty.
      writer.blob(uncounted ?? new Uint8Array());
    });
  }

  read(reader: ByteReader): void {
    reader.list(() => {
      const name = readName(reader);
      const limits = changedLimits({}, readLimits(reader, "prefix")) ?? {};
      const [keys, bytes, uncounted] = [reader.varint(), reader.varint(), Uint8Array.from(reader.blob())];
      this.#add({ name, limits, keys, bytes, uncounted: uncounted.length === 0 ? null : uncounted });
    });
  }

  #plan(plan: Plan, [key, valueBytes]: PlannedWrite, batch: MutationBatch): void {
    const quotas = this.#quotasOf(key);
    if (quotas.length > 0)
      plan.add(key, quotas, batch.sizeOf(key), valueBytes === null ? null : key.length + valueBytes);
  }

  #quotasOf(key: Uint8Array): PrefixQuota[] {
    const quotas: PrefixQuota[] = [];
    let branch: Branch | undefined = this.#root;
    for (let at = 0; branch !== undefined; branch = branch.next.get(key[at++] ?? -1))
      if (branch.quota !== null) quotas.push(branch.quota);
    return quotas;
  }

  #add(quota: PrefixQuota): void {
    this.#byName.set(quota.name, quota);
    let branch = this.#root;
    for (const character of quota.name) {
      const byte = character.charCodeAt(0);
      const next = branch.next.get(byte) ?? { quota: null, next: new Map<number, Branch>() };
      branch.next.set(byte, next);
      branch = next;
    }
    branch.quota = quota;
  }

  #remove(name: string): void {
    if (!this.#byName.delete(name)) return;
    this.#root = { quota: null, next: new Map() };
    for (const quota of this.#byName.values()) this.#add(quota);
  }
}

/**
 * Adds up what an entry would change. Workers must write claims and outcomes before a queue can shrink, so the growth of
 * a queue's own keys is judged only if the entry adds a job under that quota (F19). A retry only moves a job, but a
 * successor is one more if its predecessor is kept.
 */
class Plan {
  readonly #all = new Map<PrefixQuota, Use>();
  readonly #withoutQueueGrowth = new Map<PrefixQuota, Use>();
  readonly #outsideQueues = new Map<PrefixQuota, Use>();
  /** These count the keys under `due/`, those of them that are created, and the jobs in any state. */
  readonly #entries = new Map<PrefixQuota, Use>();
  readonly #newEntries = new Map<PrefixQuota, Use>();
  readonly #jobs = new Map<PrefixQuota, Use>();

  /** An entry that adds nothing is never refused, so a full prefix can shrink. Of several quotas, the lowest is named. */
  refusal(logFormat: number): Refused | null {
    for (const [quota, net] of [...this.#all].sort(([a], [b]) => (a.name < b.name ? -1 : 1))) {
      const growth = this.#addsJob(quota, logFormat) ? net : (this.#withoutQueueGrowth.get(quota) ?? NOTHING);
      const leftBehind = logFormat >= LOOPS_FORMAT ? this.#leftBehind(quota) : NOTHING;
      for (const limit of QUOTA_LIMITS.prefix) {
        const max = quota.limits[limit] ?? Infinity;
        const room = max - quota[limit];
        if (growth[limit] > Math.max(room, 0) || (leftBehind[limit] > 0 && net[limit] > room))
          return overQuota(quota.name, limit, max, quota[limit]);
      }
    }
    return null;
  }

  add(
    key: Uint8Array,
    quotas: readonly PrefixQuota[],
    sizeBefore: number | null,
    sizeAfter: number | null,
  ): void {
    const queueKey = QUEUE_KEY.exec(nameOf(key));
    const state = queueKey?.[1];
    if (state !== undefined) tally(this.#jobs, quotas, sizeBefore, sizeAfter);
    if (state === "due") tally(this.#entries, quotas, sizeBefore, sizeAfter);
    if (state === "due" && sizeBefore === null) tally(this.#newEntries, quotas, null, sizeAfter);
    tally(this.#all, quotas, sizeBefore, sizeAfter);
    if (queueKey === null || (sizeAfter ?? 0) < (sizeBefore ?? 0))
      tally(this.#withoutQueueGrowth, quotas, sizeBefore, sizeAfter);
    if (queueKey === null) tally(this.#outsideQueues, quotas, sizeBefore, sizeAfter);
  }

  #addsJob(quota: PrefixQuota, logFormat: number): boolean {
    const gains = (sums: Map<PrefixQuota, Use>): boolean => (sums.get(quota)?.keys ?? 0) > 0;
    return (
      gains(this.#entries) || (logFormat >= SUCCESSORS_FORMAT && gains(this.#newEntries) && gains(this.#jobs))
    );
  }

  /**
   * Returns what an entry that enqueues a job adds for good: data outside the queues, and further jobs. What it frees in
   * a queue is not subtracted, because claims, retries and successors grow unjudged, and would pay for a loop's every step.
   */
  #leftBehind(quota: PrefixQuota): Use {
    const enqueued = this.#newEntries.get(quota) ?? NOTHING;
    if (enqueued.keys === 0) return NOTHING;
    const data = this.#outsideQueues.get(quota) ?? NOTHING;
    const jobs = this.#jobs.get(quota)?.keys ?? 0;
    return jobs > 0 ? { keys: data.keys + jobs, bytes: data.bytes + enqueued.bytes } : data;
  }
}

function tally(
  sums: Map<PrefixQuota, Use>,
  quotas: readonly PrefixQuota[],
  sizeBefore: number | null,
  sizeAfter: number | null,
): void {
  for (const quota of quotas) {
    const sum = sums.get(quota) ?? { keys: 0, bytes: 0 };
    sum.keys += Number(sizeAfter !== null) - Number(sizeBefore !== null);
    sum.bytes += (sizeAfter ?? 0) - (sizeBefore ?? 0);
    sums.set(quota, sum);
  }
}

/** Returns the lowest key above all keys with the prefix, or null if there is none. */
function endOf(prefix: Uint8Array): Uint8Array | null {
  const last = prefix.findLastIndex((byte) => byte < 0xff);
  return last < 0
    ? null
    : Uint8Array.from(prefix.subarray(0, last + 1), (byte, at) => (at === last ? byte + 1 : byte));
}
