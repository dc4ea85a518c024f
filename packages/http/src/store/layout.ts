// These keys and values are a stored format. docs/reference/http-streams.md describes it.
//
// An HTTP stream has three parts: a key that maps its URL path to an id, a raftkv stream with its messages, and state
// keys with its writers' last sequence numbers. The last two are named by the id.
import type { KeyValue, NewRecord, StreamRecord } from "@raftkv/client";

/** All other keys in this file are relative to this prefix. */
export const KEY_PREFIX = "http-streams/";
export const PATHS = "paths/";
export const RECORDS = "records/";

export const pathKey = (path: string): string => PATHS + path;
export const streamName = (id: string): string => RECORDS + id;
export const statePrefix = (id: string): string => `state/${id}/`;
export const streamSeqKey = (id: string): string => `${statePrefix(id)}seq`;
export const producerKey = (id: string, producer: string): string =>
  `${statePrefix(id)}producers/${producer}`;

/** The value of a path's key, as JSON. */
export interface PathValue {
  /** 32 random hexadecimal digits. A path that is created again gets a new id. */
  readonly id: string;
  readonly contentType: string;
  readonly ttlSeconds: number | null;
  /** An RFC 3339 timestamp. */
  readonly expiresAt: string | null;
  readonly closed: boolean;
}

/** The value of a producer's key, as JSON. */
export interface ProducerValue {
  readonly epoch: number;
  readonly seq: number;
}

/** The place before the record `next`. The timestamp of the record before it, if known, tells a lost history apart. */
export interface Position {
  readonly next: number;
  readonly timestampMs: number | null;
}

/** @throws {Error} the value was not written by a handler. */
export function parsePathValue(kv: KeyValue<string>): PathValue {
  const value = JSON.parse(kv.text()) as PathValue | null;
  if (typeof value?.id !== "string")
    throw new Error(`the key ${KEY_PREFIX}${kv.key} does not describe a stream`);
  return value;
}

/** Appending this record creates the raftkv stream, in the same transaction as the path's key. */
export const START_MARK: NewRecord = { body: "", headers: { mark: "start" } };
/** This record follows the last message of a closed stream, and wakes its followers. It gets that message's timestamp. */
export const END_MARK: NewRecord = { body: "", headers: { mark: "end" }, timestampMs: 0 };
/** The sequence number of the first message, which follows the start mark. */
export const FIRST_SEQ = 1;

export function isEndMark(record: StreamRecord | undefined): boolean {
  return record?.headers["mark"] === "end";
}
