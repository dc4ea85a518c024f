import { createHash } from "node:crypto";
import type { Change, KeyRange, KeyValue, RangeQuery, Stamp } from "@raftkv/store";

export type KeyOperation =
  | { readonly kind: "put"; readonly key: Buffer; readonly value: Buffer; readonly lease?: number }
  | { readonly kind: "delete"; readonly key: Buffer };

export type Operation = { readonly stamp?: Stamp } & (
  | KeyOperation
  /** Several changes at one revision. */
  | { readonly kind: "txn"; readonly operations: readonly KeyOperation[] }
  /** Raises the compaction floor to `behind` revisions before the current one. It never lowers the floor. */
  | { readonly kind: "compact"; readonly behind: number }
  | { readonly kind: "noop" }
);

interface ModelVersion {
  readonly modRevision: number;
  readonly createRevision: number;
  readonly version: number;
  readonly lease: number;
  /** Null for a deletion. */
  readonly value: Buffer | null;
}

/** A naive model of a store's contents after each entry of a log. */
export class Model {
  revision = 0;
  floor = 0;
  readonly #versions = new Map<string, ModelVersion[]>();
  readonly changes: Change[] = [];
  /** The stamps of the revisions that have one. */
  readonly stamps = new Map<number, Stamp>();
  /** The revision and the floor after each entry, by log index. Index 0 is the empty store. */
  readonly revisionAt: number[] = [0];
  readonly floorAt: number[] = [0];

  apply(operation: Operation): void {
    if (operation.kind === "compact") this.floor = this.floorAfter(operation, this.revision);
    else if (operation.kind === "txn") this.#transaction(operation.operations);
    else if (operation.kind !== "noop") this.#transaction([operation]);
    if (operation.stamp !== undefined && this.revision !== this.revisionAt.at(-1))
      this.stamps.set(this.revision, operation.stamp);
    this.revisionAt.push(this.revision);
    this.floorAt.push(this.floor);
  }

  floorAfter(operation: Operation & { kind: "compact" }, revision: number): number {
    return Math.max(this.floor, revision - operation.behind);
  }

  #transaction(operations: readonly KeyOperation[]): void {
    const revision = this.revision + 1;
    let sub = 0;
    for (const operation of operations) if (this.#change(operation, revision, sub)) sub += 1;
    if (sub > 0) this.revision = revision;
  }

  #change(operation: KeyOperation, modRevision: number, sub: number): boolean {
    const name = operation.key.toString("latin1");
    const versions = this.#versions.get(name) ?? [];
    const before = versions.at(-1);
    const alive = before !== undefined && before.value !== null;
    if (operation.kind === "delete" && !alive) return false;
    const put = operation.kind === "put";
    const version: ModelVersion = {
      modRevision,
      createRevision: !put ? 0 : alive ? before.createRevision : modRevision,
      version: !put ? 0 : alive ? before.version + 1 : 1,
      lease: put ? (operation.lease ?? 0) : 0,
      value: put ? operation.value : null,
    };
    versions.push(version);
    this.#versions.set(name, versions);
    const { createRevision, version: count, lease } = version;
    this.changes.push({
      revision: modRevision,
      sub,
      kind: operation.kind,
      key: operation.key,
      value: put ? operation.value : Buffer.alloc(0),
      createRevision,
      version: count,
      lease,
      previousRevision: alive ? before.modRevision : 0,
    });
    return true;
  }

  get keys(): Buffer[] {
    // Strings of latin1 sort as their bytes do.
    return [...this.#versions.keys()].sort().map((name) => Buffer.from(name, "latin1"));
  }

  get(key: Buffer, revision: number = this.revision): KeyValue | null {
    const versions = this.#versions.get(key.toString("latin1")) ?? [];
    const found = versions.findLast((version) => version.modRevision <= revision);
    if (found === undefined || found.value === null) return null;
    const { modRevision, createRevision, version, value, lease } = found;
    return { key, value, createRevision, modRevision, version, lease };
  }

  /** Everything that a query asks for, without its limits, in its order. */
  range(query: RangeQuery): KeyValue[] {
    const found: KeyValue[] = [];
    for (const key of this.keys) {
      const entry = isIn(query.range, key) ? this.get(key, query.revision) : null;
      if (entry === null) continue;
      const { modRevision, createRevision } = entry;
      if (modRevision < (query.minModRevision ?? 0) || modRevision > (query.maxModRevision ?? Infinity))
        continue;
      if (createRevision < (query.minCreateRevision ?? 0)) continue;
      if (createRevision > (query.maxCreateRevision ?? Infinity)) continue;
      found.push(query.keysOnly === true ? { ...entry, value: Buffer.alloc(0) } : entry);
    }
    return query.order === "descending" ? found.reverse() : found;
  }

  /** Written from the description in docs/internals/storage-format.md, not from the store's code. */
  hash(revision: number): string {
    const hash = createHash("sha256");
    for (const key of this.keys) {
      const found = this.get(key, revision);
      if (found === null) continue;
      const lengths = Buffer.alloc(8);
      lengths.writeUInt32LE(key.length, 0);
      lengths.writeUInt32LE(found.value.length, 4);
      hash.update(lengths);
      for (const count of [found.createRevision, found.modRevision, found.version, found.lease]) {
        const bytes = Buffer.alloc(8);
        bytes.writeBigUInt64LE(BigInt(count));
        hash.update(bytes);
      }
      hash.update(key);
      hash.update(found.value);
    }
    return hash.digest("hex");
  }
}

function isIn(range: KeyRange, key: Buffer): boolean {
  return key.compare(range.start) >= 0 && (range.end === null || key.compare(range.end) < 0);
}
