import type { WatchEvent as WireEvent, KeyValue as WireKeyValue, WatchEvents } from "@raftkv/protocol";
import type { Bytes } from "../bytes.js";
import { KeyValue, keyFromReply } from "../key-value.js";

/** One change of one key. */
export type WatchEvent<K extends Bytes = Bytes> =
  | {
      readonly kind: "put";
      readonly revision: number;
      readonly key: K;
      readonly kv: KeyValue<K>;
      /** What was there before, if it was asked for. */
      readonly previous: KeyValue<K> | null;
    }
  | {
      readonly kind: "delete";
      readonly revision: number;
      readonly key: K;
      readonly kv: null;
      readonly previous: KeyValue<K> | null;
    };

/** The changes of one revision that a watch is to see. It is never empty. */
export type Transaction = readonly WatchEvent[];

/** Says how a watch shows keys. */
export interface KeyNaming {
  /** Keys are strings, not bytes. */
  readonly asText: boolean;
  /** The length of the namespace's prefix, which is left out. It may end in the middle of a character. */
  readonly prefixBytes: number;
}

/** The events of one frame. They are decoded once for all watches that show keys in the same way. */
export class EventBatch {
  /** All events up to this revision have come, unless `moreOfRevision` is true. */
  readonly revision: number;
  readonly moreOfRevision: boolean;
  readonly #events: readonly WireEvent[];
  readonly #made: (KeyNaming & { readonly transactions: readonly Transaction[] })[] = [];

  constructor({ events, revision, moreOfRevision }: WatchEvents) {
    this.#events = events;
    this.revision = revision;
    this.moreOfRevision = moreOfRevision;
  }

  transactions({ asText, prefixBytes }: KeyNaming): readonly Transaction[] {
    const known = this.#made.find((one) => one.asText === asText && one.prefixBytes === prefixBytes);
    if (known !== undefined) return known.transactions;
    const transactions = transactionsOf(this.#events, { asText, prefixBytes });
    this.#made.push({ asText, prefixBytes, transactions });
    return transactions;
  }
}

function transactionsOf(events: readonly WireEvent[], naming: KeyNaming): readonly Transaction[] {
  const transactions: Transaction[] = [];
  let current: WatchEvent[] = [];
  for (const wire of events) {
    const event = eventFromWire(wire, naming);
    if (current[0]?.revision === event.revision) current.push(event);
    else transactions.push((current = [event]));
  }
  return transactions;
}

function eventFromWire(event: WireEvent, { asText, prefixBytes }: KeyNaming): WatchEvent {
  const revision = event.modRevision;
  const key = keyFromReply(event.key.subarray(prefixBytes), asText);
  // The value is copied: what the caller keeps must not keep the whole frame alive (J).
  const shown = (kv: WireKeyValue): KeyValue => new KeyValue(key, new Uint8Array(kv.value), kv);
  const previous = event.previous === null ? null : shown(event.previous);
  if (event.kind === "delete") return { kind: "delete", revision, key, kv: null, previous };
  return { kind: "put", revision, key, kv: shown(event), previous };
}
