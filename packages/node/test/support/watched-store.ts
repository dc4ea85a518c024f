import { setImmediate as nextTurn } from "node:timers/promises";
import { CompactedError, StoreClosedError } from "@raftkv/store";
import type { Change, HeldHistory, KeyValue } from "@raftkv/store";
import { decodeNodeFrame } from "@raftkv/protocol";
import type { WireEvent, NodeFrame, WatchEvent, WireReply } from "@raftkv/protocol";
import { EventFanOut } from "../../dist/native/event-fan-out.js";
import type { RequestRefusal } from "../../dist/base/refusals.js";
import type { NativeSink } from "../../dist/native/watches.js";
import type { WatchedStore } from "../../dist/service/watch/watches.js";

/** A put of a key with a value, or, with null, a delete. */
export type Write = readonly [key: string, value: Buffer | null];

export function unheldHistory(store: Pick<HeldHistory, "changes" | "get">): HeldHistory {
  return {
    floor: 0,
    changes: (from, limit) => store.changes(from, limit),
    get: (key, options) => store.get(key, options),
    raise() {},
    release() {},
  };
}

/** An in-memory store. `apply` makes changes readable, and `tell` later publishes them to the watches. */
export class ScriptedStore implements WatchedStore {
  revision = 0;
  floor = 0;
  closed = false;
  reads = 0;
  onChanges: WatchedStore["onChanges"] = null;
  readonly all: Change[] = [];
  readonly #latest = new Map<string, Change>();
  /** The batches that are applied but not published. A batch is null if nobody was watching when it was applied. */
  readonly #unpublished: (Change[] | null)[] = [];

  /** Applies one batch of transactions, each at its own revision. */
  apply(transactions: readonly (readonly Write[])[]): void {
    const batch: Change[] = [];
    for (const writes of transactions) {
      this.revision += 1;
      for (const [sub, [name, value]] of writes.entries()) batch.push(this.#change(sub, name, value));
    }
    this.all.push(...batch);
    this.#unpublished.push(this.onChanges === null ? null : batch);
  }

  /** Publishes all batches applied so far. */
  tell(): void {
    for (const batch of this.#unpublished.splice(0)) if (batch !== null) this.onChanges?.(batch);
  }

  afterJump(revision: number): number {
    return revision;
  }

  get compactionFloor(): number {
    return this.floor;
  }

  /** This store holds nothing back, so its watchers see each compaction at once. */
  holdHistory(): HeldHistory {
    return unheldHistory(this);
  }

  get(key: Uint8Array, options?: { readonly revision?: number }): KeyValue | null {
    const at = options?.revision ?? this.revision;
    if (at < this.floor) throw new CompactedError(at, this.floor);
    const name = Buffer.from(key).toString();
    const found = this.all.findLast((change) => change.revision <= at && nameOf(change) === name);
    if (found === undefined || found.kind === "delete") return null;
    const { value, createRevision, revision, version, lease } = found;
    return { key, value, createRevision, modRevision: revision, version, lease };
  }

  async changes(
    from: number,
    limit: Parameters<HeldHistory["changes"]>[1],
  ): ReturnType<HeldHistory["changes"]> {
    this.reads += 1;
    if (from <= this.floor) throw new CompactedError(from, this.floor);
    const { revision } = this;
    await nextTurn();
    if (this.closed) throw new StoreClosedError();
    const changes: Change[] = [];
    let bytes = 0;
    let skipped = 0;
    const { start = Buffer.alloc(0), end = null } = limit.range ?? {};
    for (const change of this.all) {
      if (change.revision < from || change.revision > revision) continue;
      const last = changes.at(-1)?.revision ?? change.revision;
      const reached = changes.length >= limit.maxChanges || bytes >= limit.maxBytes;
      if (reached && change.revision !== last) return { changes, skipped, nextRevision: last + 1 };
      const isOutside =
        Buffer.compare(change.key, start) < 0 || (end !== null && Buffer.compare(change.key, end) >= 0);
      skipped += Number(isOutside);
      if (isOutside) continue;
      changes.push(change);
      bytes += change.key.length + change.value.length;
    }
    return { changes, skipped, nextRevision: revision + 1 };
  }

  #change(sub: number, name: string, value: Buffer | null): Change {
    const before = this.#latest.get(name);
    const alive = before?.kind === "put";
    const change: Change = {
      revision: this.revision,
      sub,
      kind: value === null ? "delete" : "put",
      key: Buffer.from(name),
      value: value ?? Buffer.alloc(0),
      createRevision: value === null ? 0 : alive ? before.createRevision : this.revision,
      version: value === null ? 0 : (before?.version ?? 0) + 1,
      lease: 0,
      previousRevision: alive ? before.revision : 0,
    };
    this.#latest.set(name, change);
    return change;
  }
}

export const nameOf = ({ key }: { readonly key: Uint8Array }): string => Buffer.from(key).toString();

const FRAME_BYTES = 4 * 1024 * 1024;

/** A client's connection that reads when a test says so. */
export class ScriptedOutlet implements NativeSink {
  closed = false;
  /** While true, what is sent is read at once. */
  reads = true;
  unsentBytesMost = 0;
  readonly replies: WireReply[] = [];
  readonly refusals: RequestRefusal[] = [];
  readonly #frames: NodeFrame[] = [];
  readonly #fanOut = new EventFanOut(FRAME_BYTES);
  #unsentBytes = 0;

  get unsentBytes(): number {
    return this.reads ? 0 : this.#unsentBytes + this.#fanOut.bytes;
  }

  /** All frames so far. Reading this flushes any events that are waiting to be merged into one frame. */
  get frames(): readonly NodeFrame[] {
    this.#flush();
    return this.#frames;
  }

  answer(reply: WireReply): void {
    this.replies.push(reply);
  }

  tell(watchId: number, events: readonly WireEvent[], moreOfRevision: boolean): void {
    this.#fanOut.add(watchId, events, moreOfRevision);
    this.unsentBytesMost = Math.max(this.unsentBytesMost, this.unsentBytes);
  }

  refused(_requestId: number, refusal: RequestRefusal): void {
    this.refusals.push(refusal);
  }

  send(frame: Buffer): void {
    this.#flush();
    this.#sent(frame);
  }

  readAll(): void {
    this.#flush();
    this.#unsentBytes = 0;
  }

  /** Returns one watch's events in order. */
  events(watchId: number): WatchEvent[] {
    return this.of(watchId).flatMap((frame) => (frame.kind === "events" ? frame.events : []));
  }

  of(watchId: number): NodeFrame[] {
    return this.frames.filter(
      (frame) =>
        (frame.kind === "events" && frame.watchIds.includes(watchId)) ||
        (frame.kind === "watchEnd" && frame.watchId === watchId),
    );
  }

  #flush(): void {
    for (const frame of this.#fanOut.take()) this.#sent(frame);
  }

  #sent(frame: Buffer): void {
    this.#frames.push(decodeNodeFrame(frame));
    if (!this.reads) this.#unsentBytes += frame.length;
    this.unsentBytesMost = Math.max(this.unsentBytesMost, this.unsentBytes);
  }
}
