import { NO_SESSION, encodeInto, encodedSize } from "@raftkv/fsm";
import { singleKey } from "@raftkv/base";
import type { Command, CommittedEntry, Compare, Delete, Get, Op, Put, Txn } from "@raftkv/fsm";
import { rm } from "node:fs/promises";
import { temporaryDirectory } from "@raftkv/kit";

type TxnOp = Txn & { readonly kind: "txn" };

const made: string[] = [];

/** A new directory, removed by `removeDirectories`. */
export async function makeDirectory(): Promise<string> {
  const path = temporaryDirectory();
  made.push(path);
  return path;
}

/** For `afterEach`. */
export async function removeDirectories(): Promise<void> {
  for (const path of made.splice(0)) await rm(path, { recursive: true, force: true });
}

export const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
export const put = (key: string, value: string): Put => ({
  kind: "put",
  key: bytes(key),
  value: bytes(value),
  lease: 0,
  wantPrevious: false,
});
/** Like `put`, with a lease or with `wantPrevious`. */
export const putWith = (
  key: string,
  value: string,
  { lease = 0, wantPrevious = false }: { readonly lease?: number; readonly wantPrevious?: boolean },
): Put => ({ kind: "put", key: bytes(key), value: bytes(value), lease, wantPrevious });
/** Deletes the keys [start, end). A null `end` is unbounded. */
export const delRange = (start: string, end: string | null, wantPrevious = false): Delete => ({
  kind: "delete",
  range: { start: bytes(start), end: end === null ? null : bytes(end) },
  wantPrevious,
});
export const del = (key: string): Delete => ({
  kind: "delete",
  range: singleKey(bytes(key)),
  wantPrevious: false,
});

/** An entry of term 1 with a command, or with none. */
export function entry(index: number, command: Command | "noop" | "configuration"): CommittedEntry {
  if (command === "noop" || command === "configuration") {
    return { index, term: 1, kind: command, source: new Uint8Array([1, 2, 3]), bodyFrom: 0, end: 3 };
  }
  const body = new Uint8Array(encodedSize(command, NO_SESSION));
  encodeInto(command, NO_SESSION, 0, body, 0);
  return { index, term: 1, kind: "command", source: body, bodyFrom: 0, end: body.length };
}

/** Returns consecutive entries, the first of which has the index `from`. */
export function entries(
  from: number,
  commands: readonly (Command | "noop" | "configuration")[],
): CommittedEntry[] {
  return commands.map((command, i) => entry(from + i, command));
}

/** A get inside a transaction. With a null `end`, it reads only the key `start`. */
export const get = (start: string, end: string | null = null, given: Partial<Get> = {}): Get => ({
  kind: "get",
  range: end === null ? singleKey(bytes(start)) : { start: bytes(start), end: bytes(end) },
  limit: 0,
  order: "ascending",
  keysOnly: false,
  countOnly: false,
  minModRevision: 0,
  maxModRevision: 0,
  minCreateRevision: 0,
  maxCreateRevision: 0,
  ...given,
});
export const txn = (
  compares: readonly Compare[],
  then: readonly Op[],
  otherwise: readonly Op[] = [],
): TxnOp => ({
  kind: "txn",
  compares,
  then,
  else: otherwise,
});
