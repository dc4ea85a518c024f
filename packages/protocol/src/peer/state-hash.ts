import type { GroupId, LogIndex } from "raft-ts";
import { ProtocolError } from "../errors.js";
import { pack } from "../wire/frame-writer.js";
import type { PackedFrame } from "../wire/frame-writer.js";
import { count, describe, tuple } from "../wire/values.js";

/** A member's hash of its whole state at a log index. Members compare these hashes to detect divergence. */
export interface StateHashMessage {
  readonly kind: "stateHash";
  readonly group: GroupId;
  readonly index: LogIndex;
  /** 64 hex digits. If `asks` is true, the receiver should reply with its own hash. */
  readonly hash: string;
  readonly asks: boolean;
  /** The sender's software version. It is sent because different versions may hash the same state differently. */
  readonly version: string;
}

/** This code must differ from those of the other messages on the snapshot connection (see snapshot.ts). */
export const STATE_HASH_CODE = 6;

const HASH_BYTES = 32;
const VERSION_LENGTH_MAX = 256;

/** The wire form is `[group, 6, index, hash, asks, version]`. */
export function encodeStateHash(message: Omit<StateHashMessage, "kind">): PackedFrame {
  const { asks, group, hash, index, version } = message;
  return pack([group, STATE_HASH_CODE, index, Buffer.from(hash, "hex"), asks, version]);
}

/** @throws {ProtocolError} if the message is malformed (C6). */
export function stateHashFrom(fields: readonly unknown[]): StateHashMessage {
  const [group, , index, hash, asks, version] = tuple(fields, 6, "a hash of the state");
  if (!Buffer.isBuffer(hash) || hash.length !== HASH_BYTES)
    throw new ProtocolError(`a hash is ${describe(hash)}: ${HASH_BYTES} bytes are expected`);
  if (typeof asks !== "boolean") throw new ProtocolError(`asks is ${describe(asks)}: a boolean is expected`);
  if (typeof version !== "string" || version.length > VERSION_LENGTH_MAX)
    throw new ProtocolError(`a version is ${describe(version)}: a short text is expected`);
  return {
    kind: "stateHash",
    group: count(group, "the group") as GroupId,
    index: count(index, "the index") as LogIndex,
    hash: hash.toString("hex"),
    asks,
    version,
  };
}
