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

/** What one revision changed, as far as a watch is to see it. Not empty. */
export type Transaction = readonly WatchEvent[];

/** How a watch shows keys. */
export interface KeyNaming {
  /** As strings, not as bytes. */
  readonly asText: boolean;
  /** Of its namespace, which are left out. They may end in the middle of a character. */
  readonly prefixBytes: number;
}

/** One frame of events, made into what the watches give once for all of them that show keys alike. */
export class EventBatch {
  /** Everything up to here has come, unless more of it follows. */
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
