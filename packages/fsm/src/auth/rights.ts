import type { KeyRange, Permission, Txn, TxnOp } from "@raftkv/protocol/model";
import { refused } from "../command/result.js";
import type { Refused } from "../command/result.js";
import { streamRange } from "../stream/chunk.js";
import { KeySet } from "./key-set.js";

/** The key in a refusal is truncated to this length, because sessions keep refusals in memory for retries. */
const SHOWN_BYTES = 128;

export const NO_LOGIN = refused("UNAUTHENTICATED");
export const NOT_ROOT = refused("PERMISSION_DENIED", { root: 1 });

/**
 * One user's permissions. Instances are immutable and are rebuilt when users or roles change. Each check returns null
 * or a refusal and depends only on the request, so a refusal reveals nothing about the data (A3).
 */
export class Rights {
  readonly isRoot: boolean;
  readonly readable: KeySet;
  readonly writable: KeySet;
  readonly #appendable: KeySet;

  constructor(permissions: readonly Permission[], isRoot: boolean) {
    const keysWith = (...wanted: Permission["access"][]): KeySet =>
      new KeySet(permissions.filter(({ access }) => wanted.includes(access)).map(({ range }) => range));
    this.isRoot = isRoot;
    this.readable = keysWith("read", "readwrite");
    this.writable = keysWith("write", "readwrite");
    this.#appendable = keysWith("append", "write", "readwrite");
  }

  toReadKey(key: Uint8Array): Refused | null {
    return this.readable.has(key) ? null : lacks("read", key);
  }

  toRead(range: KeyRange): Refused | null {
    return this.readable.covers(range) ? null : lacks("readRange", range.start);
  }

  toReadStream(name: Uint8Array): Refused | null {
    return this.readable.covers(streamRange(name)) ? null : lacks("readStream", name);
  }

  toWriteStream(name: Uint8Array): Refused | null {
    return this.writable.covers(streamRange(name)) ? null : lacks("writeStream", name);
  }

  /** An undo needs read permission too, because its verdict tells whether the key has changed (A10). */
  toUndo(key: Uint8Array): Refused | null {
    return this.#toWriteKey(key) ?? this.toReadKey(key);
  }

  /** Checks both branches, since the choice of branch depends on the data. */
  toRun(txn: Txn): Refused | null {
    let refusal: Refused | null = null;
    for (const { range } of txn.compares) refusal ??= this.toRead(range);
    for (const op of txn.then) refusal ??= this.toDo(op);
    for (const op of txn.else) refusal ??= this.toDo(op);
    return refusal;
  }

  /** Does not check the other keys of a put's lease. `LeaseGuard` does that. */
  toDo(op: TxnOp): Refused | null {
    switch (op.kind) {
      case "put":
        return this.#toWriteKey(op.key) ?? (op.wantPrevious ? this.toReadKey(op.key) : null);
      case "increment":
        return this.#toWriteKey(op.key) ?? this.toReadKey(op.key);
      case "delete":
        if (!this.writable.covers(op.range)) return lacks("writeRange", op.range.start);
        return op.wantPrevious ? this.toRead(op.range) : null;
      case "get":
        return this.toRead(op.range);
      case "append":
        return this.#appendable.covers(streamRange(op.name)) ? null : lacks("writeStream", op.name);
      case "txn":
        return this.toRun(op);
    }
  }

  #toWriteKey(key: Uint8Array): Refused | null {
    return this.writable.has(key) ? null : lacks("write", key);
  }
}

export const ALL_KEYS: Permission = { access: "readwrite", range: { start: new Uint8Array(), end: null } };
export const ROOT_RIGHTS = new Rights([ALL_KEYS], true);

type Lack = `${"read" | "write"}${"" | "Range" | "Stream"}`;

/** Returns the denial for a missing permission. */
function lacks(what: Lack, key: Uint8Array): Refused {
  return {
    ...refused("PERMISSION_DENIED", { [what]: 1 }),
    key: Uint8Array.from(key.subarray(0, SHOWN_BYTES)),
  };
}
