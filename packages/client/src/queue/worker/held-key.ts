import { RaftKvError } from "@raftkv/protocol";
import type { KeyValue } from "../../model/key-value.js";
import { compare, del, get, put } from "../../model/operations.js";
import { toOperation, txn } from "../../model/txn.js";
import type { Attempt } from "../../recipes/stm-attempt.js";
import { jobWrites } from "../adding.js";
import { found } from "../context.js";
import { PermanentError } from "../failures.js";
import { Folder, itemId, numberIn } from "../items.js";
import { parsed } from "../observation/job-info.js";
import { NO_DATA } from "../layout.js";
import { HeldJob } from "./held-job.js";
import type { Ending } from "./held-job.js";

/** While other keys wait, a turn has up to this many items, and ends with a handler that takes this long. */
const TURN = { items: 8, handlerMs: 10 };
const GUESSES_MAX = 10_000;

/**
 * The claimed job of a key in an ordered queue (C35). Its payload is the key's first item. The transaction that ends
 * that item also keeps the job for the next one, puts it at the back of the line, or ends the key.
 */
export class HeldKey extends HeldJob {
  readonly #folder = new Folder(this.epoch.context.name, this.id);
  #item: KeyValue<string> | null = null;
  #number = 0;
  #isToKeep = false;
  #keptCount = 0;
  /** The key's tail when it was last read. Adds may have raised it since. */
  #tail: KeyValue | null = null;
  /** The read of the next item, which is sent along with a commit that keeps the job. */
  #nextItem: Promise<KeyValue<string> | null> | null = null;

  override get hasPayload(): boolean {
    return this.stored.isDamaged !== true;
  }

  override get identity(): HeldJob["identity"] {
    return { id: this.#item === null ? this.id : itemId(this.epoch.context, this.#item), key: this.id };
  }

  override async readPayload(): Promise<Uint8Array | null> {
    this.isKept = this.isEmpty = false;
    this.#item = await this.#nextItem;
    this.#nextItem = null;
    this.#number += 1;
    if (this.#item !== null) return this.#item.value;
    const data = super.hasPayload ? await super.readPayload() : this.stored.data;
    if (data === null) return null;
    // A plain job would pass for a key without items, and be dropped.
    if (parsed(data) !== this.id)
      throw new PermanentError("the job was added to an ordered queue without a key: use orderedQueue().add");
    const guess = this.epoch.nextItems.get(this.id) ?? 1;
    this.epoch.nextItems.delete(this.id);
    const readCounters = this.ifUnchanged(get(this.#folder.head), get(this.#folder.tail));
    const [counters, guessedItem] = await Promise.all([readCounters, this.#read(guess)]);
    if (counters === null) return null;
    this.#number = numberIn(found(counters[0])) + 1;
    this.#tail = found(counters[1]);
    this.#item = (this.#number === guess ? guessedItem : null) ?? (await this.#read(this.#number));
    this.isEmpty = this.#item === null;
    return this.#item?.value ?? NO_DATA;
  }

  override async finish(tx: Pick<Attempt, "keys">, changes: ReturnType<Attempt["changes"]>): Promise<Ending> {
    const { context, nextItems } = this.epoch;
    const { layout } = context;
    const [folder, item, number, tail] = [this.#folder, this.#item, this.#number, this.#tail];
    const place = folder.item(number);
    const isSameTail = compare(folder.tail).modRevision.equals(tail?.modRevision ?? 0);
    // An item's commit does not depend on the tail, because each add would then make the handler run again.
    const reads = [...changes.compares, compare(place).modRevision.equals(item?.modRevision ?? 0)];
    if (item === null) reads.push(isSameTail);
    const writes = [...changes.operations.filter((operation) => !this.hasOwnId(operation)), del(place)];
    const keys = tx.keys("");
    const tailName = Buffer.from(folder.tail).toString("latin1");
    const hasMore = number < numberIn(tail) || keys.get(tailName) === true;
    // This keeps another handler's add to the key out of the step's transaction.
    keys.set(tailName, true);
    const advance = put(folder.head, String(number));

    if (item !== null && this.#isToKeep) {
      const nextItem = this.#read(number + 1).catch(() => null);
      const isRunning = compare(layout.paused).version.equals(0);
      const ending = await this.end([...writes, advance], [...reads, isRunning], keys).catch(unlessQuota);
      this.isKept = ending === "committed";
      if (this.isKept) {
        this.#nextItem = nextItem;
        this.#keptCount += 1;
        return "committed";
      }
    }

    const goOn = [advance, ...this.#successor()];
    const endKey = [folder.head, folder.tail, layout.job + this.id, layout.payload + this.id].map((key) =>
      del(key),
    );
    const endOrGoOn = txn()
      .if(isSameTail)
      .then(...endKey)
      .else(...goOn);
    writes.push(del(layout.due + this.entry.name), ...(hasMore ? goOn : [toOperation(endOrGoOn)]));
    if (nextItems.size >= GUESSES_MAX) nextItems.clear();
    if (hasMore) nextItems.set(this.id, number + 1);
    const ending = await this.end(writes, reads, keys);
    if (ending !== "conflict") return ending;
    // The handler runs again only if its item is still there. A commit whose reply was lost may have ended it.
    this.isKept = item === null || (await this.#read(number))?.modRevision !== item.modRevision;
    return this.isKept ? "gone" : "conflict";
  }

  /** Keeping the job saves a claim and a successor, but the next item must not inherit failures or a trace. */
  override planToKeep(handlerMs: number): boolean {
    const isFresh = this.stored.failed === 0 && this.stored.extras === undefined;
    const isBrief = handlerMs < TURN.handlerMs && this.#keptCount + 1 < TURN.items;
    this.#isToKeep = isFresh && this.#number < numberIn(this.#tail) && this.epoch.mayKeep({ isBrief });
    return this.#isToKeep;
  }

  /** Returns the writes of a new job for the key, which joins the back of the line. */
  #successor() {
    const { attempts, backoffMs } = this.stored;
    const data = Buffer.from(JSON.stringify(this.id));
    const job = {
      id: this.id,
      data,
      attempts,
      backoffMs,
      delayMs: 0,
      failed: 0,
      error: null,
      diedAtMs: null,
    };
    return jobWrites(this.epoch.context, job).writes;
  }

  #read(number: number): Promise<KeyValue<string> | null> {
    const { context, signal } = this.epoch;
    return this.outlastOutage(() => context.client.get(this.#folder.item(number), { signal }));
  }
}

/** A full prefix has leeway only for a step that ends its job (F19), so the caller then tries that. */
function unlessQuota(error: unknown): null {
  if (error instanceof RaftKvError && error.code === "QUOTA_EXCEEDED") return null;
  throw error;
}
