// Counts what each prefix with a quota holds, and refuses the entries that break the rule in quota-rule.ts (F19).
// A key counts for every prefix that it begins with, and its bytes are those of the key and of its current value.
import { QUOTA_LIMITS } from "@raftkv/protocol/internal";
import type { QuotaChange, QuotaFigures, QuotaStatus } from "@raftkv/protocol/internal";
import { prefixRange } from "@raftkv/store";
import type { MutationBatch, PlacedPut, Store } from "@raftkv/store";
import { readName, writeName } from "../auth/users-change.js";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import { compareBytes, nameOf } from "../bytes/bytes.js";
import { rangeOfKey } from "../bytes/key-range.js";
import { OVERDRAFT_FORMAT, STEPS_FORMAT } from "../command/log-format.js";
import { refused } from "../command/result.js";
import type { CommandResult, Refused } from "../command/result.js";
import { PrefixTree } from "./prefix-tree.js";
import { Use, changedLimits, overQuota, readLimits, writeLimits } from "./quota-limits.js";
import { Effect } from "./quota-rule.js";
import type { PrefixUse } from "./quota-rule.js";
import { LegacyEffect } from "./released-quota-rules.js";

const PREFIX_QUOTAS_MAX = 10_000;
/** One entry counts at most this much of what a prefix holds already, because later entries have to wait (C5). */
const PAGE = { limit: 5_000, maxBytes: 4 * 1024 * 1024 };

/** One more page of the keys that a prefix holds already, and the first key after it, or null if it is the last. */
export interface Count {
  readonly page: Effect;
  readonly uncounted: Uint8Array | null;
}

interface PrefixQuota extends PrefixUse {
  readonly name: string;
  limits: QuotaFigures;
  /** The keys from here on are not in the figures. It is null once all are. */
  uncounted: Uint8Array | null;
}

/** A key that is about to be written, and its value, or null if it is deleted. */
export type PlannedWrite = readonly [key: Uint8Array, value: Uint8Array | null];
type Effects = Map<PrefixQuota, Effect | LegacyEffect>;

export class PrefixQuotas {
  readonly #byName = new Map<string, PrefixQuota>();
  #tree = new PrefixTree<PrefixQuota>();
  /** An entry may write over several turns, and a checkpoint in between must not see its changes in the figures. */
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

  changing(key: Uint8Array, value: Uint8Array | null, batch: MutationBatch | null): void {
    for (const quota of this.#tree.along(key)) {
      if (quota.uncounted !== null && compareBytes(key, quota.uncounted) >= 0) continue;
      const effect = this.#unsettled.get(quota) ?? new Effect();
      this.#unsettled.set(quota, effect);
      effect.add(key, value, batch);
    }
  }

  /** Must be called in the event-loop turn in which an entry takes effect. */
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

  /** Older log formats did not count the metadata, so whatever is beyond a quota at the switch is taken for metadata (F1). */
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

  /** Judges the net effect of writes to distinct keys. It yields after each, because there may be 100,000. */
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
    return { page, uncounted: last === undefined ? null : rangeOfKey(last.key).end };
  }

  /** `count` is the result of `countMore`. */
  change(change: QuotaChange, count: Count | null): CommandResult {
    const name = nameOf(change.name);
    const existed = this.#byName.has(name);
    const quota = this.#byName.get(name) ?? { ...nothingUsed(), name, limits: {}, uncounted: null };
    const limits = changedLimits(quota.limits, change.limits);
    if (limits === null) this.#remove(name);
    else if (!existed && this.size >= PREFIX_QUOTAS_MAX)
      return refused("TOO_LARGE", { prefixQuotasMax: PREFIX_QUOTAS_MAX });
    else this.#add(Object.assign(quota, { limits, uncounted: count?.uncounted ?? null }));
    if (count !== null) this.#unsettled.set(quota, count.page);
    return { kind: "quotaChange", existed, isCounted: (count?.uncounted ?? null) === null };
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
    if (this.#logFormat() < STEPS_FORMAT) return;
    for (const { queueMetadata } of this.#byName.values())
      for (const limit of QUOTA_LIMITS.prefix) writer.varint(queueMetadata[limit]);
    if (this.#logFormat() < OVERDRAFT_FORMAT) return;
    for (const { jobBytes, overdraftBytes, owedBytes } of this.#byName.values()) {
      writer.varint(jobBytes);
      writer.varint(overdraftBytes);
      writer.varint(owedBytes);
    }
  }

  read(reader: ByteReader): void {
    reader.list(() => {
      const name = readName(reader);
      const limits = changedLimits({}, readLimits(reader, "prefix")) ?? {};
      const keys = reader.varint();
      const bytes = reader.varint();
      const from = Uint8Array.from(reader.blob());
      this.#add({ ...nothingUsed(), name, limits, keys, bytes, uncounted: from.length === 0 ? null : from });
    });
    if (reader.isAtEnd) return;
    for (const { queueMetadata } of this.#byName.values())
      for (const limit of QUOTA_LIMITS.prefix) queueMetadata[limit] = reader.varint();
    if (reader.isAtEnd) return;
    for (const quota of this.#byName.values()) {
      quota.jobBytes = reader.varint();
      quota.overdraftBytes = reader.varint();
      quota.owedBytes = reader.varint();
    }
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

function nothingUsed(): PrefixUse {
  return { keys: 0, bytes: 0, queueMetadata: new Use(), jobBytes: 0, overdraftBytes: 0, owedBytes: 0 };
}

/** Returns the refusal of the first exceeded quota. It prefers one that the entry can never fit, so that no job waits in vain. */
function refusalOf(effects: Effects, logFormat: number): Refused | null {
  let lowest: Refused | null = null;
  for (const [quota, effect] of [...effects].sort(([a], [b]) => (a.name < b.name ? -1 : 1)))
    for (const limit of QUOTA_LIMITS.prefix) {
      const max = quota.limits[limit] ?? Infinity;
      if (!effect.exceeds(quota, limit, max, logFormat)) continue;
      const refusal = overQuota(quota.name, limit, max, quota[limit]);
      // Sessions keep refusals, so those of older log formats must not gain a fact (F1).
      if (logFormat >= OVERDRAFT_FORMAT && effect instanceof Effect && effect.neverFits(limit, max))
        return { ...refusal, facts: { ...refusal.facts, neverFits: 1 } };
      lowest ??= refusal;
    }
  return lowest;
}
