import { TextDecoder } from "node:util";
import { RaftKvError, byteString } from "@raftkv/protocol";
import { isChunkKey } from "../model/records.js";
import { TYPES_KEY } from "../model/key-value.js";
import { decodeJson } from "../model/schema.js";
import type { Schema } from "../model/schema.js";

/** A change to one key of a mirror. A value is undefined while the key is missing, or has had no valid value. */
export interface MirrorChange<Value> {
  /** The whole key. */
  readonly key: string;
  /** The new value, or undefined if the key was deleted. */
  readonly value: Value | undefined;
  /** The value before the change, or undefined if there was none. */
  readonly previous: Value | undefined;
}

/** A key's new value, or null if the key was deleted. */
export interface Write {
  readonly key: Uint8Array;
  readonly bytes: Uint8Array | null;
}

export interface Applied<Value> {
  readonly changes: MirrorChange<Value>[];
  readonly invalid: { readonly key: string; readonly error: RaftKvError }[];
}

const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** The keys and decoded values that a mirror holds. The keys that store a stream's records (chunks) are left out. */
export class Contents<Value> {
  readonly values = new Map<string, Value>();
  /** The error of each key that exists, but has had no valid value. */
  readonly errors = new Map<string, RaftKvError>();
  /**
   * Maps each key's `name` to its `stored` value, even if that is invalid. Both are the raw bytes as Latin-1 strings,
   * which can be compared and can index a Map.
   */
  readonly #stored = new Map<string, string>();
  readonly #schema: Schema<unknown, Value> | null;
  readonly #maxBytes: number;
  readonly #showsTypes: boolean;
  #bytes = 0;

  constructor(schema: Schema<unknown, Value> | null, maxBytes: number, showsTypes: boolean) {
    this.#schema = schema;
    this.#maxBytes = maxBytes;
    this.#showsTypes = showsTypes;
  }

  /** @throws {RaftKvError} TOO_LARGE. */
  checkSize(bytes: number): void {
    if (bytes <= this.#maxBytes) return;
    const message = `the mirrored keys and values exceed maxBytes, which is ${this.#maxBytes}`;
    throw new RaftKvError("TOO_LARGE", message, { limit: this.#maxBytes });
  }

  /** Deletes every key that `writes` does not have, and applies `writes`. */
  replace(writes: readonly Write[]): Applied<Value> {
    const newNames = new Set(writes.map(({ key }) => byteString(key)));
    const removedNames = [...this.#stored.keys()].filter((name) => !newNames.has(name));
    return this.apply([
      ...removedNames.map((name) => ({ key: Buffer.from(name, "latin1"), bytes: null })),
      ...writes,
    ]);
  }

  /** Applies all writes, which have distinct keys, or none of them. @throws {RaftKvError} TOO_LARGE. */
  apply(writes: readonly Write[]): Applied<Value> {
    const changingWrites = writes
      .filter(({ key }) => !isChunkKey(key))
      .map(({ key, bytes }) => ({
        key,
        bytes,
        name: byteString(key),
        stored: bytes === null ? undefined : byteString(bytes),
      }))
      .filter(({ name, stored }) => stored !== this.#stored.get(name));
    let totalBytes = this.#bytes;
    for (const { name, stored } of changingWrites)
      totalBytes += sizeOf(name, stored) - sizeOf(name, this.#stored.get(name));
    this.checkSize(totalBytes);
    this.#bytes = totalBytes;
    const applied: Applied<Value> = { changes: [], invalid: [] };
    for (const write of changingWrites) {
      if (write.stored === undefined) this.#stored.delete(write.name);
      else this.#stored.set(write.name, write.stored);
      this.#decode(write, applied);
    }
    return applied;
  }

  /** Updates `values` for one write, and adds to `changes` and `invalid`. An invalid value leaves the last valid one. */
  #decode(write: Write, { changes, invalid }: Applied<Value>): void {
    let key: string | undefined;
    let value: Value | undefined;
    try {
      key = textOf(write.key, "a key");
      if (key.endsWith(TYPES_KEY) && !this.#showsTypes) return;
      const subject = `the value of ${JSON.stringify(key)}`;
      if (write.bytes !== null)
        value =
          this.#schema === null
            ? (textOf(write.bytes, subject) as Value)
            : decodeJson(write.bytes, this.#schema, subject);
    } catch (cause) {
      // A schema's own code may throw any error, which concerns only this key.
      const error =
        cause instanceof RaftKvError
          ? cause
          : new RaftKvError("INVALID_VALUE", `the schema threw ${String(cause)}`, { cause });
      if (write.bytes !== null) invalid.push({ key: key ?? Buffer.from(write.key).toString(), error });
      if (key !== undefined && !this.values.has(key)) this.errors.set(key, error);
      return;
    }
    this.errors.delete(key);
    const previous = this.values.get(key);
    if (value === undefined) this.values.delete(key);
    else this.values.set(key, value);
    if (value !== previous) changes.push({ key, value, previous });
  }
}

function sizeOf(name: string, stored: string | undefined): number {
  return stored === undefined ? 0 : name.length + stored.length;
}

function textOf(bytes: Uint8Array, subject: string): string {
  try {
    return UTF8.decode(bytes);
  } catch {
    throw new RaftKvError("INVALID_VALUE", `${subject} is not UTF-8`);
  }
}
