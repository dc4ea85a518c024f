import type { WatchEvent as WireEvent, KeyValue as WireKeyValue, WatchEvents } from "@raftkv/protocol";
import type { Bytes } from "../base/bytes.js";
import { KeyValue, keyFromReply } from "../model/key-value.js";

/**
 * A change to one key. `kv` is the new entry after a put, and null after a deletion or expiry. A client's watches share
 * their events, so copy one before you modify it or transfer its buffer.
 */
export type WatchEvent<K extends Bytes = Bytes> =
  | {
      readonly kind: "put";
      readonly revision: number;
      readonly key: K;
      readonly kv: KeyValue<K>;
      /** The previous entry. It is null if the key was new or the `previous` option is off. */
      readonly previous: KeyValue<K> | null;
    }
  | {
      readonly kind: "delete";
      readonly revision: number;
      readonly key: K;
      readonly kv: null;
      readonly previous: KeyValue<K> | null;
    };

/** A watch's events of one revision. The array is never empty. */
export type Transaction = readonly WatchEvent[];

/** The form in which a watch returns keys. */
export interface KeyNaming {
  /** Whether keys are strings rather than bytes. */
  readonly asText: boolean;
  /** The length of the namespace prefix to strip. The prefix may end in the middle of a character. */
  readonly prefixBytes: number;
}

/** The events of one frame. They are decoded once for all watches that use the same key form. */
export class EventBatch {
  /** All events up to this revision have arrived, unless `moreOfRevision` is true. */
  readonly revision: number;
  readonly moreOfRevision: boolean;
  readonly #events: readonly WireEvent[];
  readonly #decodings: (KeyNaming & { readonly transactions: readonly Transaction[] })[] = [];

  constructor({ events, revision, moreOfRevision }: WatchEvents) {
    this.#events = events;
    this.revision = revision;
    this.moreOfRevision = moreOfRevision;
  }

  transactions({ asText, prefixBytes }: KeyNaming): readonly Transaction[] {
    const decoding = this.#decodings.find(
      (naming) => naming.asText === asText && naming.prefixBytes === prefixBytes,
    );
    if (decoding !== undefined) return decoding.transactions;
    const transactions = transactionsOf(this.#events, { asText, prefixBytes });
    this.#decodings.push({ asText, prefixBytes, transactions });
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
  // The value is copied so that a retained event does not keep the whole frame in memory (J).
  const toKeyValue = (kv: WireKeyValue): KeyValue => new KeyValue(key, new Uint8Array(kv.value), kv);
  const previous = event.previous === null ? null : toKeyValue(event.previous);
  if (event.kind === "delete") return { kind: "delete", revision, key, kv: null, previous };
  return { kind: "put", revision, key, kv: toKeyValue(event), previous };
}
