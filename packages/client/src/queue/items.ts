// How an ordered queue stores its items (C35). Each key has a folder, and one ordinary job whose id and data are the
// key. This is a stored format, which docs/reference/queues.md describes.
import { createHash } from "node:crypto";
import type { KeyValue } from "../model/key-value.js";
import type { QueueContext } from "./context.js";
import { itemsPrefix } from "./keys.js";

/** The places of one key. Its items are numbered from 1, and the folder is emptied with the last one. */
export class Folder {
  readonly prefix: string;
  /** A counter with the number of the last item that is done. */
  readonly head: string;
  /** A counter with the number of the last item that was added. */
  readonly tail: string;

  constructor(queue: string, key: string) {
    // The encoding keeps the key `a/1` out of the folder of `a`.
    this.prefix = `${itemsPrefix(queue)}${encodeURIComponent(key)}/`;
    this.head = `${this.prefix}head`;
    this.tail = `${this.prefix}tail`;
  }

  item(number: number): string {
    return this.prefix + number;
  }
}

export function numberIn(counter: KeyValue | null | undefined): number {
  return Number(counter?.text() ?? 0);
}

/**
 * A key's numbers start again after its last item, and the items of one transaction share a revision, so the id needs
 * both. The data keeps ids apart in another cluster, whose revisions are the same.
 */
export function itemId({ stm }: QueueContext, { createRevision, key, value }: KeyValue<string>): string {
  const hash = createHash("sha256").update(`${stm.prefix}${key}\n${createRevision}\n`).update(value);
  return hash.digest("hex").slice(0, 32);
}
