import { inspect } from "node:util";
import type { InspectOptions } from "node:util";
import type { KeyValue as WireKeyValue } from "@raftkv/protocol";
import type { Bytes } from "../base/bytes.js";
import { asBuffer, readable, textOrBase64 } from "../base/key-value-forms.js";
import { decodeJson } from "./schema.js";

/** The revisions, version and lease of a key. */
export interface KeyMetadata {
  /** The revision at which the key was created. */
  readonly createRevision: number;
  /** The revision at which the key was last modified. */
  readonly modRevision: number;
  /** The number of puts since the key was created, starting at 1. */
  readonly version: number;
  /** The id of the lease that the key is attached to, or 0. */
  readonly lease: number;
}

/** A KeyValue as printed by `--json`. A key or value that is not UTF-8 appears in the base64 field instead. */
export interface KeyValueJson extends KeyMetadata {
  /** The key as text, or null if it is not UTF-8. */
  readonly key: string | null;
  /** The key in base64 if it is not UTF-8, and otherwise null. */
  readonly keyBase64: string | null;
  /** The value as text, or null if it is not UTF-8. */
  readonly value: string | null;
  /** The value in base64 if it is not UTF-8, and otherwise null. */
  readonly valueBase64: string | null;
}

/** A key, its value and its metadata at one revision. */
export class KeyValue<K extends Bytes = Bytes> {
  /**
   * The key, as a string if the request used a string. Ask with a Uint8Array if keys may not be valid UTF-8. Like
   * `value`, it may be a view into a shared buffer.
   */
  readonly key: K;
  /**
   * The value as bytes. `text()` decodes it. You may modify it, except in a watch event, which the client's watches
   * share. The values of a range share an ArrayBuffer, so respect `byteOffset` if you use the buffer directly.
   */
  readonly value: Uint8Array;
  /** The revision at which the key was created. */
  readonly createRevision: number;
  /** The revision at which the key was last modified. */
  readonly modRevision: number;
  /** The number of puts since the key was created, starting at 1. */
  readonly version: number;
  /** The id of the lease that the key is attached to, or 0. */
  readonly lease: number;
  /**
   * `json()` parses the value as JSON, or throws INVALID_VALUE. The method always exists. Its type is `any`, so that
   * programs can call it while test fakes omit it. For typed values, use `client.json`.
   */
  // oxlint-disable-next-line typescript/no-explicit-any -- a required method would break typed fakes of this class
  declare readonly json?: any;

  /** Creates an entry, for example for a test's fake client. */
  constructor(key: K, value: Uint8Array, metadata: KeyMetadata) {
    this.key = key;
    this.value = value;
    this.createRevision = metadata.createRevision;
    this.modRevision = metadata.modRevision;
    this.version = metadata.version;
    this.lease = metadata.lease;
  }

  /** Decodes the value as UTF-8. Invalid bytes become U+FFFD. */
  text(): string {
    return toText(this.value);
  }

  /** Called by `JSON.stringify`. The method always exists, and is typed as optional so that test fakes can omit it. */
  toJSON?(): KeyValueJson {
    const [key, keyBase64] = textOrBase64(this.key);
    const [value, valueBase64] = textOrBase64(this.value);
    const { createRevision, lease, modRevision, version } = this;
    return { key, keyBase64, value, valueBase64, createRevision, modRevision, version, lease };
  }
}

Object.defineProperty(KeyValue.prototype, "json", {
  configurable: true,
  writable: true,
  value(this: KeyValue): unknown {
    return decodeJson(this.value, null, `the value of ${JSON.stringify(readable(this.key))}`);
  },
});

// Formats a KeyValue for `console.log`. The hook is on the prototype so that equality and spreading ignore it.
Object.defineProperty(KeyValue.prototype, inspect.custom, {
  configurable: true,
  writable: true,
  value(this: KeyValue, depth: number | null, options: InspectOptions): string {
    const fields = { ...(this as object), key: readable(this.key), value: readable(this.value) };
    // The entries in a transaction result are nested below the default depth, but should still be shown.
    return `KeyValue ${inspect(fields, { ...options, depth: depth === null ? null : Math.max(depth, 1) })}`;
  },
});

/** Copies the bytes, so that the caller's result does not keep the whole frame in memory (J). */
export function keyValueFromReply(kv: WireKeyValue, asText: boolean): KeyValue {
  return new KeyValue(keyFromReply(kv.key, asText), new Uint8Array(kv.value), kv);
}

export function keyFromReply(key: Uint8Array, asText: boolean): Bytes {
  return asText ? toText(key) : new Uint8Array(key);
}

export function toText(bytes: Uint8Array): string {
  return asBuffer(bytes).toString("utf8");
}

/** `raftkv config apply` keeps the types of a folder's settings in a key that ends like this. */
export const TYPES_KEY = ".raftkv-types";
