import type { Command, CommandResult } from "@raftkv/fsm";
import { chunkRange, decodeChunk, encodeRecords, parseChunkKey } from "@raftkv/protocol";
import type { StreamChange, StreamInfo, StreamSettings, TxnAppend } from "@raftkv/protocol";
import { TestLog } from "./log.js";
import { bytes } from "./machine.js";

/** A log in which format 6 is in force. */
export async function upgradedLog(): Promise<TestLog> {
  const log = await TestLog.open();
  await upgrade(log);
  return log;
}

export async function upgrade(log: TestLog): Promise<void> {
  await log.apply({ kind: "settingsChange", settings: { logFormat: 6 } });
}

export const append = (
  name: string,
  bodies: readonly string[],
  given: Partial<TxnAppend> = {},
): TxnAppend => ({
  kind: "append",
  name: bytes(name),
  records: encodeRecords(bodies.map((body) => ({ body: bytes(body), headers: [] }))),
  matchSeq: null,
  fence: bytes(""),
  timestampMs: 1_000,
  ...given,
});

export const change = (name: string, how: StreamChange, nowMs = 0): Command => ({
  kind: "streamChange",
  name: bytes(name),
  change: how,
  nowMs,
});

export const create = (name: string, settings: Partial<StreamSettings> = {}, startSeq = 0): Command =>
  change(name, { kind: "create", settings, ifExists: "update", startSeq });

export async function infoOf(log: TestLog, name: string): Promise<StreamInfo | null> {
  return (await log.machine.streams.seek(bytes(name), { by: "seq", at: 0 })).stream;
}

/** Each chunk as a client reads it: "first number:its bodies". */
export async function chunksOf(log: TestLog, name: string): Promise<string[]> {
  const { entries } = await log.store.range({ range: chunkRange(bytes(name)) });
  return entries.map(({ key, value }) => {
    const bodies = decodeChunk(value).records.map(({ body }) => Buffer.from(body).toString());
    return `${parseChunkKey(key)?.seq}:${bodies.join()}`;
  });
}

/** The code of a refusal, or else the kind of the result. */
export function codeOf(result: CommandResult): string {
  return result.kind === "refused" ? result.code : result.kind;
}
