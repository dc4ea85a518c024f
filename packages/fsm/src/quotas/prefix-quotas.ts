// Counts what each prefix with a quota holds, and refuses the log entries that break the rule in quota-rule.ts (F19).
// A key counts for every prefix that it begins with, and its bytes are those of the key and of its current value.
//
// An entry passes three stages. `refusePut` or `refuseWrites` judges it before it writes anything. The store then
// reports each write to `changing`. Finally, `settle` adds those writes to the figures.
import { QUOTA_LIMITS } from "@raftkv/protocol/quotas";
import type { QuotaChange, QuotaStatus } from "@raftkv/protocol/quotas";
import { compareBytes, prefixRange, singleKey } from "@raftkv/base";
import type { MutationBatch, PlacedPut, Store } from "@raftkv/store";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import { nameOf } from "../bytes/bytes.js";
import { OVERDRAFT_FORMAT, STEPS_FORMAT } from "../command/log-format.js";
import { refused } from "../command/result.js";
import type { CommandResult, Refused } from "../command/result.js";
import { readQuotas, writeQuotas } from "./prefix-quotas-codec.js";
import { PrefixTree } from "./prefix-tree.js";
import { changedLimits, overQuota } from "./quota-limits.js";
import { Effect, emptyQuota } from "./quota-rule.js";
import type { PrefixQuota } from "./quota-rule.js";
import { LegacyEffect } from "./released-quota-rules.js";

const PREFIX_QUOTAS_MAX = 10_000;
/** A new quota counts the existing keys in pages of this size, one for each entry, so that no entry takes long (C5). */
const PAGE = { limit: 5_000, maxBytes: 4 * 1024 * 1024 };

/** The result of `countMore`: the page's figures, and the key at which the next page begins, or null after the last. */
export interface Count {
  readonly page: Effect;
  readonly uncounted: Uint8Array | null;
}

/** A key that is about to be written, and its value, or null if it is deleted. */
export type PlannedWrite = readonly [key: Uint8Array, value: Uint8Array | null];
type Effects = Map<PrefixQuota, Effect | LegacyEffect>;

export class PrefixQuotas {
  readonly #byName = new Map<string, PrefixQuota>();
  #tree = new PrefixTree<PrefixQuota>();
  /** The writes of the current entry. They are kept apart, so that a checkpoint in mid-entry does not count them. */
  readonly #unsettled = new Map<PrefixQuota, Effect>();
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
    return this.#tree.covers(keySource, keyFrom, keyTo);
  }

  /** Notes a write for `settle`. It skips a key that is still uncounted, because `countMore` will find that one. */
  changing(key: Uint8Array, value: Uint8Array | null, batch: MutationBatch | null): void {
    for (const quota of this.#tree.along(key)) {
      if (quota.uncounted !== null && compareBytes(key, quota.uncounted) >= 0) continue;
      const effect = this.#unsettled.get(quota) ?? new Effect();
      this.#unsettled.set(quota, effect);
      effect.add(key, value, batch);
    }
  }

  /** Adds the noted writes to the figures. It must be called in the event-loop turn in which the entry takes effect. */
  settle(): void {
    if (this.#unsettled.size === 0) return;
    const format = this.#logFormat();
    for (const [quota, effect] of this.#unsettled) {
      for (const limit of QUOTA_LIMITS.prefix) {
        quota[limit] += effect.net[limit];
        if (format < STEPS_FORMAT) continue;
        quota.queueMetadata[limit] = Math.min(quota[limit], effect.metadataAfter(quota, limit));
      }
      if (format >= OVERDRAFT_FORMAT) effect.settleOverdraft(quota, quota.limits.bytes ?? Infinity);
    }
    this.#unsettled.clear();
  }

  /** Takes whatever exceeds a quota for queue metadata, which log formats before `STEPS_FORMAT` did not count (F1). */
  beginMetadata(): void {
    for (const quota of this.#byName.values())
      for (const limit of QUOTA_LIMITS.prefix)
        quota.queueMetadata[limit] = Math.max(0, quota[limit] - (quota.limits[limit] ?? Infinity));
  }

  refusePut(key: Uint8Array, value: Uint8Array, batch: MutationBatch): Refused | null {
    if (this.#byName.size === 0) return null;
    const effects: Effects = new Map();
    this.#plan(effects, [key, value], batch);
    return refusalOf(effects, this.#logFormat());
  }

  /** Returns the refusal of writes to distinct keys, or null. It yields after each, because there may be 100,000. */
  *refuseWrites(writes: Iterable<PlannedWrite>, batch: MutationBatch): Generator<void, Refused | null, void> {
    if (this.#byName.size === 0) return null;
    const effects: Effects = new Map();
    for (const write of writes) yield this.#plan(effects, write, batch);
    return refusalOf(effects, this.#logFormat());
  }

  /** Counts the next page of the keys that a prefix holds already. No entry may be applied in the meantime. */
  async countMore({ name: prefix, limits }: QuotaChange, store: Store): Promise<Count | null> {
    const quota = this.#byName.get(nameOf(prefix));
    const start = quota === undefined ? prefix : quota.uncounted;
    if (start === null || changedLimits(quota?.limits, limits) === null) return null;
    const { entries, more } = await store.range({
      range: { start, end: prefixRange(prefix).end },
      ...PAGE,
      isForEntry: true,
    });
    const page = new Effect();
    for (const { key, value } of entries) page.add(key, value, null);
    const last = more ? entries.at(-1) : undefined;
    return { page, uncounted: last === undefined ? null : singleKey(last.key).end };
  }

  /** Sets, changes or removes a quota, and adds the page that `countMore` has counted for it. */
  change(change: QuotaChange, count: Count | null): CommandResult {
    const name = nameOf(change.name);
    const existed = this.#byName.has(name);
    const quota = this.#byName.get(name) ?? emptyQuota(name);
    const limits = changedLimits(quota.limits, change.limits);
    if (limits === null) this.#remove(name);
    else if (!existed && this.size >= PREFIX_QUOTAS_MAX)
      return refused("TOO_LARGE", { prefixQuotasMax: PREFIX_QUOTAS_MAX });
    else this.#add(Object.assign(quota, { limits, uncounted: count?.uncounted ?? null }));
    if (count !== null) this.#unsettled.set(quota, count.page);
    return { kind: "quotaChange", existed, isCounted: (count?.uncounted ?? null) === null };
  }

  write(writer: ByteWriter): void {
    writeQuotas(writer, [...this.#byName.values()], this.#logFormat());
  }

  read(reader: ByteReader): void {
    for (const quota of readQuotas(reader)) this.#add(quota);
  }

  #plan(effects: Effects, [key, value]: PlannedWrite, batch: MutationBatch): void {
    const format = this.#logFormat();
    for (const quota of this.#tree.along(key)) {
      const effect = effects.get(quota) ?? (format >= STEPS_FORMAT ? new Effect() : new LegacyEffect(format));
      effects.set(quota, effect);
      effect.add(key, value, batch);
    }
  }

  #add(quota: PrefixQuota): void {
    this.#byName.set(quota.name, quota);
    this.#tree.set(quota.name, quota);
  }

  #remove(name: string): void {
    if (!this.#byName.delete(name)) return;
    this.#tree = new PrefixTree();
    for (const quota of this.#byName.values()) this.#add(quota);
  }
}

/** Returns the first exceeded quota's refusal. It prefers one that the entry can never fit, so no job waits in vain. */
function refusalOf(effects: Effects, logFormat: number): Refused | null {
  let first: Refused | null = null;
  for (const [quota, effect] of [...effects].sort(([a], [b]) => (a.name < b.name ? -1 : 1)))
    for (const limit of QUOTA_LIMITS.prefix) {
      const max = quota.limits[limit] ?? Infinity;
      if (!effect.exceeds(quota, limit, max, logFormat)) continue;
      const refusal = overQuota(quota.name, limit, max, quota[limit]);
      // Older log formats omit `neverFits`, because sessions store refusals, which a replay must not change (F1).
      if (logFormat >= OVERDRAFT_FORMAT && effect instanceof Effect && effect.neverFits(limit, max))
        return { ...refusal, facts: { ...refusal.facts, neverFits: 1 } };
      first ??= refusal;
    }
  return first;
}
