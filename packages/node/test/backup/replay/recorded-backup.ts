// Builds a backup in memory by applying a short log to a real store. All times count from `ORIGIN_MS`.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { LOG_FORMAT, NO_SESSION, StateMachine, bootstrapCatalog, encodeInto, encodedSize } from "@raftkv/fsm";
import type { Command } from "@raftkv/fsm";
import { closeWithTest, standIn, temporaryDirectory } from "@raftkv/kit";
import { Store } from "@raftkv/store";
import { encodeFrame, groupId, logIndex, readFrames, term } from "raft-ts";
import { BackupError } from "../../../dist/backup/errors.js";
import type { BackupErrorCode } from "../../../dist/backup/errors.js";
import type { Folder } from "../../../dist/backup/format/folder.js";
import type { Stored } from "../../../dist/backup/format/names.js";
import type { ClusterBackup } from "../../../dist/backup/replay/catalog.js";
import { Bandwidth } from "../../../dist/group/snapshot/bandwidth.js";
import { handOut } from "../../../dist/group/snapshot/save.js";

export const ORIGIN_MS = 1_800_000_000_000;
/** The size with which every log object is listed. */
export const LOG_BYTES = 1_000;

/** A "new term" is the no-op with which a leader begins. Entry `n` has the log time `n * 100`. */
export type Entry = Command | "new term";

const [key, value] = [Buffer.from("key"), Buffer.from("value")];
export const PUT: Command = { kind: "put", key, value, lease: 0, wantPrevious: false };
const NO_CHANGE: Command = { kind: "clock" };
/** Entries 1 and 2 turn the calendar on, and relate log time to the wall clock. */
export const OPENING: readonly Entry[] = [
  { kind: "settingsChange", settings: { logFormat: 7 } },
  { kind: "calendar", originMs: ORIGIN_MS },
];
/** Of the entries 3 to 8, all but 5 and 8 make a revision. */
const ENTRIES = [...OPENING, PUT, PUT, NO_CHANGE, PUT, PUT, NO_CHANGE];

export interface LogObject {
  readonly first: number;
  readonly last: number;
  /** The default is 50 ms after its last entry. */
  readonly atMs?: number;
  /** Only the last object of an upload has a revision in its name. */
  readonly hasRevision?: boolean;
}

export interface Plan {
  readonly entries?: readonly Entry[];
  /** The indexes at which snapshots are taken. */
  readonly snapshots?: readonly number[];
  readonly logs: readonly LogObject[];
  /** The index of an entry that the log objects hold in a format which this version does not know. */
  readonly switchAt?: number;
}

function encoded(entries: readonly Entry[], switchAt = 0): Buffer[] {
  let currentTerm = 1;
  return entries.map((entry, at) => {
    if (entry === "new term") currentTerm += 1;
    const header = { group: groupId(1), term: term(currentTerm), index: logIndex(at + 1) };
    if (entry === "new term") return encodeFrame({ ...header, kind: "noop" }, Buffer.alloc(0)).bytes;
    const body = Buffer.alloc(encodedSize(entry, NO_SESSION));
    encodeInto(entry, NO_SESSION, header.index * 100, body, 0);
    if (header.index === switchAt) body[0] = LOG_FORMAT + 1;
    return encodeFrame({ ...header, kind: "command" }, body).bytes;
  });
}

async function snapshotFileOf(store: Store): Promise<Buffer> {
  const about = { clusterId: "cluster", node: "n1", version: "0.0.0", savedAt: new Date(0).toISOString() };
  const source = { about, reader: await store.openSnapshot(), bandwidth: new Bandwidth(0) };
  const pieces: Buffer[] = [];
  await handOut({ ...source, isQuiet: () => true }, async (piece) => void pieces.push(Buffer.from(piece)));
  return Buffer.concat(pieces);
}

/** The objects have names such as "snapshot 2" and "log 2-4". A test may change their `contents`, or add `failures`. */
export async function recordedBackup({ entries = ENTRIES, snapshots = [2], logs, switchAt }: Plan) {
  const root = temporaryDirectory();
  const sourceDirectory = temporaryDirectory();
  closeWithTest({
    close: () => [root, sourceDirectory].forEach((path) => rmSync(path, { recursive: true, force: true })),
  });
  const frames = encoded(entries);
  const contents = new Map<string, Buffer>();
  const revisions = new Map<number, number>();
  const store = await Store.open(sourceDirectory);
  try {
    await bootstrapCatalog(store);
    const machine = new StateMachine(store);
    for (const frame of readFrames(Buffer.concat(frames))) {
      await machine.apply([frame]);
      revisions.set(frame.index, store.revision);
      if (snapshots.includes(frame.index))
        contents.set(`snapshot ${frame.index}`, await snapshotFileOf(store));
    }
  } finally {
    await store.close();
  }
  const revisionAt = (index: number): number => revisions.get(index) ?? 0;

  const storedSnapshots = snapshots.map((index): Stored => {
    const name = `snapshot ${index}`;
    const mark = { index, revision: revisionAt(index), timeMs: ORIGIN_MS + index * 100 };
    return { ...mark, name, id: "", first: index, bytes: contents.get(name)?.length ?? 0 };
  });
  const storedLogs = logs.map(({ first, last, atMs = last * 100 + 50, hasRevision = true }): Stored => {
    const name = `log ${first}-${last}`;
    contents.set(name, Buffer.concat(encoded(entries, switchAt).slice(first - 1, last)));
    const mark = { index: last, revision: hasRevision ? revisionAt(last) : 0, timeMs: ORIGIN_MS + atMs };
    return { ...mark, name, id: "", first, bytes: LOG_BYTES };
  });
  const highestIndex = Math.max(...snapshots, ...logs.map(({ last }) => last));
  const objects = { snapshots: storedSnapshots, logs: storedLogs };
  const backup: ClusterBackup = standIn({ ...objects, periods: [], highestIndex });

  const failures = new Map<string, BackupErrorCode>();
  async function read(name: string): Promise<Buffer | undefined> {
    const code = failures.get(name);
    if (code !== undefined) throw new BackupError(code, `${name} cannot be read`);
    return contents.get(name);
  }
  const folder: Folder = standIn({
    read,
    async *snapshotFile({ name }: Stored) {
      yield await read(name);
    },
  });
  return { backup, contents, directory: join(root, "replay"), failures, folder, revisionAt };
}
