import { RaftKvError } from "@raftkv/protocol";
import type { KeyValue } from "../../model/key-value.js";
import { compare, del, get, put } from "../../model/operations.js";
import type { Operation } from "../../model/operations.js";
import { found, parsed } from "../context.js";
import { PermanentError } from "../failures.js";
import { NO_DATA, isInline } from "../layout.js";
import type { Entry, StoredJob } from "../layout.js";
import { Folder, afterItems, idOf, itemKeys, itemOf, numberIn } from "../ordered/items.js";
import type { Item } from "../ordered/items.js";
import type { RunContext } from "./config.js";
import { HeldJob } from "./held-job.js";
import type { Ending, Work } from "./held-job.js";

/** While other keys wait, a turn has up to this many items, and ends with a handler that takes this long. */
const TURN = { items: 8, handlerMs: 10 };

/** An item with its key's counters. Adds may have raised the tail since. */
interface Front extends Item {
  readonly head: number;
  readonly tail: KeyValue | null;
  /** Whether any item up to that tail may have a note. */
  readonly isNoted: boolean;
}

/** The number of items that have run before under the same claim, and the read of the next one. */
interface Turn {
  readonly count: number;
  readonly reading: Promise<Front | null> | null;
}

/**
 * The first item of a claimed key in an ordered queue (C35). The transaction that ends the item also keeps the key's job
 * for the next one, puts it at the back of the line, or ends the key.
 */
export class HeldKey extends HeldJob {
  readonly #folder = new Folder(this.epoch.context.layout, this.id);
  readonly #turn: Turn;
  #front: Front = { number: 0, kv: null, note: null, head: 0, tail: null, isNoted: false };
  #next: HeldKey | null = null;

  constructor(epoch: RunContext, entry: Entry, stored: StoredJob, turn: Turn = { count: 0, reading: null }) {
    super(epoch, entry, stored);
    this.#turn = turn;
  }

  override get hasPayload(): boolean {
    return this.stored.isDamaged !== true;
  }

  override get identity(): HeldJob["identity"] {
    return { id: idOf(this.epoch.context, this.#front) ?? this.id, key: this.id };
  }

  override get keyOfItemId(): string | null {
    return this.#front.note && this.epoch.context.layout.item + this.#front.note.id;
  }

  override get isEmpty(): boolean {
    return this.#front.kv === null;
  }

  override get next(): HeldJob | null {
    return this.#next;
  }

  override async readPayload(): Promise<Uint8Array | null> {
    let front = (await this.#turn.reading) ?? (await this.#begin());
    while (front !== null && front.number !== front.head + 1) front = await this.#read(front.head + 1);
    if (front === null) return null;
    this.#front = front;
    return front.kv?.value ?? NO_DATA;
  }

  /** Keeping the job saves a claim and a successor, but the next item must not inherit failures or a trace. */
  override mayKeep(handlerMs: number): boolean {
    const { kv, number, tail } = this.#front;
    const isFresh =
      this.stored.failed === 0 && this.stored.extras?.trace === undefined && !this.stored.extras?.refusals;
    const isBrief = handlerMs < TURN.handlerMs && this.#turn.count + 1 < TURN.items;
    return isFresh && kv !== null && number < numberIn(tail) && this.epoch.mayKeep({ isBrief });
  }

  override async finish({ changes, isToKeep, result }: Work): Promise<Ending> {
    const { context } = this.epoch;
    const [{ layout }, folder, { kv, number, tail }] = [context, this.#folder, this.#front];
    const isWritten = (key: string): boolean => changes.keys().get(nameOf(key)) === true;
    const ownKeys = itemKeys(layout, folder, this.#front).filter(
      (key) => key !== this.keyOfItemId || !isWritten(key),
    );
    const handlerWrites = changes.operations.filter((operation) => !this.hasOwnId(operation));
    const writes = [...handlerWrites, ...ownKeys.map((key) => del(key)), ...this.#resultOf(result)];
    // An item's commit does not depend on the tail, because each add would then make the handler run again.
    const compares = [
      ...changes.compares,
      compare(folder.item(number)).modRevision.equals(kv?.modRevision ?? 0),
    ];
    const hasMore = number < numberIn(tail) || isWritten(folder.tail);
    // Naming the tail keeps another handler's add to the key out of the step's transaction.
    const conditions = { ...changes, compares, keys: () => changes.keys().set(nameOf(folder.tail), true) };

    if (isToKeep) {
      const unpaused = { ...conditions, compares: [...compares, compare(layout.paused).version.equals(0)] };
      const keeping = this.end([...writes, put(folder.head, String(number))], unpaused).catch(unlessQuota);
      const reading = this.#readNext().catch(() => null);
      const ending = await keeping;
      if (ending === "committed") this.#keep(reading);
      if (ending !== "conflict") return ending;
    }

    const sequel = afterItems(context, folder, this.stored, { number, hasMore, tail });
    const ending = await this.end([...writes, del(layout.due + this.entry.name), ...sequel], conditions);
    if (ending !== "conflict") return ending;
    // The handler runs again only if its item is still there. A commit whose reply was lost may have ended it.
    if (kv !== null && (await this.#get(folder.item(number)))?.modRevision === kv.modRevision)
      return "conflict";
    this.#keep(null);
    return "gone";
  }

  async #begin(): Promise<Front | null> {
    const data = super.hasPayload ? await super.readPayload() : this.stored.data;
    if (data === null) return null;
    if (parsed(data) === this.id) return this.#read(this.stored.extras?.item ?? 1);
    // A plain job would pass for a key without items, and be dropped.
    throw new PermanentError("the job was added to an ordered queue without a key: use orderedQueue().add");
  }

  #keep(reading: Turn["reading"]): void {
    this.#next = new HeldKey(this.epoch, this.entry, this.stored, { count: this.#turn.count + 1, reading });
  }

  #resultOf(returned: unknown): Operation[] {
    const { kv, note } = this.#front;
    if (kv === null || note === null) return [];
    const { id, keepMs, key } = note;
    const data = isInline(kv.value, this.epoch.context.limits()) ? kv.value : NO_DATA;
    return this.resultWrites({ ...this.stored, id, data, extras: { keepMs, key } }, returned);
  }

  /** Reads an item along with the counters that show whether it is the first. Resolves with null if the job is gone. */
  async #read(number: number): Promise<Front | null> {
    const folder = this.#folder;
    const reads = [folder.head, folder.tail, folder.noted].map((key) => get(key));
    // The item is read alone, because it may be too large for a transaction's reply.
    const [results, kv] = await Promise.all([this.ifUnchanged(...reads), this.#get(folder.item(number))]);
    if (results === null) return null;
    const [head, tail = null, noted = null] = results.map(found);
    // An item beyond the tail was added between the two reads.
    const isNoted = noted !== null || number > numberIn(tail);
    const note = isNoted && kv !== null ? await this.#get(folder.note(number)) : null;
    return { ...itemOf(number, kv, note), head: numberIn(head), tail, isNoted };
  }

  /** Reads the item that will be the first once this one has ended. */
  async #readNext(): Promise<Front> {
    const { isNoted, number: head, tail } = this.#front;
    const [kv, note] = await Promise.all([
      this.#get(this.#folder.item(head + 1)),
      isNoted ? this.#get(this.#folder.note(head + 1)) : Promise.resolve(null),
    ]);
    return { ...itemOf(head + 1, kv, note), head, tail, isNoted };
  }

  #get(key: string): Promise<KeyValue<string> | null> {
    const { context, signal } = this.epoch;
    return this.outlastOutage(() => context.client.get(key, { signal }));
  }
}

/** Returns the name by which a transaction knows a key. */
const nameOf = (key: string): string => Buffer.from(key).toString("latin1");

/** A full prefix has leeway only for a step that ends its job (F19), so the caller then tries that. */
function unlessQuota(error: unknown): "conflict" {
  if (error instanceof RaftKvError && error.code === "QUOTA_EXCEEDED") return "conflict";
  throw error;
}
