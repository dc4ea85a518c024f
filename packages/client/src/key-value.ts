import { inspect } from "node:util";
import type { InspectOptions } from "node:util";
import type { KeyValue as WireKeyValue } from "@raftkv/protocol";
import type { Bytes } from "./bytes.js";
import { asBuffer, readable, textOrBase64 } from "./key-value-forms.js";

/** What is known of a key beside its value. */
export interface KeyFacts {
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: number;
}

/** A KeyValue as the command prints it with `--json`. Bytes that are not UTF-8 are in the base64 field, and the text is null. */
export interface KeyValueJson extends KeyFacts {
  readonly key: string | null;
  readonly keyBase64: string | null;
  readonly value: string | null;
  readonly valueBase64: string | null;
}

/** A key with its value as they stood at one revision. */
export class KeyValue<K extends Bytes = Bytes> {
  /** A string or bytes, as it was asked for. A key of a range keeps a few others in memory, as `value` does. */
  readonly key: K;
  /**
   * A value of a range shares its buffer with a few others, as a small `Buffer` of Node.js does. The value of an event is
   * shared by the watches of a client, and must not be changed.
   */
  readonly value: Uint8Array;
  /** The revision that brought the key into being. */
  readonly createRevision: number;
  /** The revision of its last change. */
  readonly modRevision: number;
  /** How many puts it has seen since it came into being; the first makes it 1. */
  readonly version: number;
  /** The lease that the key ends with; 0: none. */
  readonly lease: number;

  constructor(key: K, value: Uint8Array, facts: KeyFacts) {
    this.key = key;
    this.value = value;
    this.createRevision = facts.createRevision;
    this.modRevision = facts.modRevision;
    this.version = facts.version;
    this.lease = facts.lease;
  }

  /** The value read as UTF-8; bytes that are none become U+FFFD. */
  text(): string {
    return toText(this.value);
  }

  /** `JSON.stringify` calls this. It is always there, and optional only so that a hand-written fake has this type too. */
  toJSON?(): KeyValueJson {
    const [key, keyBase64] = textOrBase64(this.key);
    const [value, valueBase64] = textOrBase64(this.value);
    const { createRevision, lease, modRevision, version } = this;
    return { key, keyBase64, value, valueBase64, createRevision, modRevision, version, lease };
  }
}

// This is what `console.log` shows. It is on the prototype, so entries cost no more, and compare and spread as plain fields.
Object.defineProperty(KeyValue.prototype, inspect.custom, {
  configurable: true,
  writable: true,
  value(this: KeyValue, depth: number | null, options: InspectOptions): string {
    const fields = { ...(this as object), key: readable(this.key), value: readable(this.value) };
    // The KeyValues of a transaction's result lie below the default depth, and are what the reader wants to see.
    return `KeyValue ${inspect(fields, { ...options, depth: depth === null ? null : Math.max(depth, 1) })}`;
  },
});

/** Copies the bytes, so that what the caller keeps does not keep the whole frame alive (J). */
export function keyValueFromReply(kv: WireKeyValue, asText: boolean): KeyValue {
  return new KeyValue(keyFromReply(kv.key, asText), new Uint8Array(kv.value), kv);
}

/** A key in the kind in which its range was asked for. */
export function keyFromReply(key: Uint8Array, asText: boolean): Bytes {
  return asText ? toText(key) : new Uint8Array(key);
}

function toText(bytes: Uint8Array): string {
  return asBuffer(bytes).toString("utf8");
}
