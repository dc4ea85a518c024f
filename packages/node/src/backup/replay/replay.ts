import { rm } from "node:fs/promises";
import { StateMachine, bootstrapCatalog, dueTimeOf } from "@raftkv/fsm";
import { nextTurn } from "@raftkv/base/timers";
import { SnapshotFileParser, Store, installSnapshot, receiveSnapshot, settleSnapshot } from "@raftkv/store";
import type { LogBegin } from "@raftkv/store";
import type { Frame } from "raft-ts";
import { createDirectory } from "../../data-dir/identity.js";
import { storeBufferSizes } from "../../settings/limits/memory-limit.js";
import { BackupError } from "../errors.js";
import type { Folder } from "../format/folder.js";
import type { Stored } from "../format/names.js";

/** This many entries are applied between two event-loop turns, so that a node goes on answering its probes (C5). */
const BATCH_ENTRIES = 2_000;
/** A batch also ends once its commands' results reach this size. Nobody reads them, but they take memory. */
const ANSWER_BYTES_MAX = 4 * 1024 * 1024;
/** Compacted history is only removed after a checkpoint (S4), so a long replay needs some to stay small. */
const CHECKPOINT_BYTES = 256 * 1024 * 1024;

/** Where a replay keeps its store, and how it reports progress. */
export interface Workplace {
  /** A directory for the store. Its contents are deleted. */
  readonly directory: string;
  /** Is called with each object's size, once it has been used. It may throw to end the work. */
  readonly onBytes: (bytes: number) => void;
}

/** A temporary store that starts from a snapshot of the backup, and changes only by applying entries (B8). */
export class Replay {
  readonly store: Store;
  readonly machine: StateMachine;
  /** Null for a node's own store. */
  readonly #directory: string | null;
  #bytesSinceCheckpoint = 0;

  private constructor(store: Store, directory: string | null) {
    this.store = store;
    this.machine = new StateMachine(store);
    this.#directory = directory;
  }

  static async from(folder: Folder, snapshot: Stored, place: Workplace): Promise<Replay> {
    try {
      return await Replay.ofFile(snapshot.name, folder.snapshotFile(snapshot), place);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      throw code === "SNAPSHOT_DAMAGED" ? new BackupError("BACKUP_DAMAGED", message) : error;
    }
  }

  /** @throws {SnapshotFileError} if the pieces are not a whole snapshot file. */
  static async ofFile(
    name: string,
    pieces: AsyncIterable<Buffer>,
    { directory, onBytes }: Workplace,
  ): Promise<Replay> {
    await rm(directory, { recursive: true, force: true });
    createDirectory(directory);
    const writer = await receiveSnapshot(directory);
    try {
      const chunks: Buffer[] = [];
      const parser = new SnapshotFileParser(name, { chunk: ({ bytes }) => chunks.push(bytes) });
      for await (const part of pieces) {
        parser.push(part);
        for (const chunk of chunks.splice(0)) await writer.add(chunk);
        onBytes(part.length);
      }
      parser.end();
      await writer.finish();
    } catch (error) {
      await writer.abort();
      throw error;
    }
    await installSnapshot(directory);
    return Replay.#open(directory, true);
  }

  /** Opens a stopped node's store. It gets no checkpoint, so its next opening undoes what the replay applies (S3). */
  static async ofNode(directory: string, logBase: LogBegin): Promise<Replay> {
    await settleSnapshot(directory, logBase);
    return Replay.#open(directory, false);
  }

  static async #open(directory: string, isTemporary: boolean): Promise<Replay> {
    const store = await Store.open(directory, { ...storeBufferSizes(), onFailure: () => undefined });
    try {
      if (!isTemporary) await bootstrapCatalog(store);
      return new Replay(store, isTemporary ? directory : null);
    } catch (error) {
      await store.close();
      throw error;
    }
  }

  get index(): number {
    return this.store.applied.index;
  }

  /**
   * Returns the time of the store's state after a log object was applied. Objects that were uploaded together share one
   * time, which is right only for the last of them, the one with a revision. For the others, the last entry's date is
   * used. That is its log time plus `originMs`, which is 0 if the cluster has not related log time to a date yet.
   */
  timeAfter({ revision, timeMs }: Stored): number {
    const { calendar, logTimeMs } = this.machine;
    return revision !== 0 || calendar.originMs === 0
      ? timeMs
      : Math.min(timeMs, calendar.originMs + logTimeMs);
  }

  /**
   * Returns how long a key had left to live, or null if it has no TTL of its own (F9). Such a key stores its expiry
   * time in its `lease` field. That time counts log time plus `skippedMs`, for which log time stood still.
   */
  remainingMs(lease: number): number | null {
    const dueMs = dueTimeOf(lease);
    return dueMs === null ? null : dueMs - this.machine.logTimeMs - this.machine.calendar.skippedMs;
  }

  /**
   * Applies entries of `object`, or of a node's log if that is null, and stops early at `revisionMax`.
   * @throws {BackupError} BACKUP_DIVERGED if the revision is not the one that the cluster had (B8).
   */
  async apply(object: Stored | null, frames: readonly Frame[], revisionMax = Infinity): Promise<void> {
    const { machine, store } = this;
    for (let at = 0; at < frames.length && store.revision < revisionMax;) {
      // An entry makes one revision at most, so no batch passes the wanted one.
      const batch = frames.slice(at, at + Math.min(BATCH_ENTRIES, revisionMax - store.revision));
      at += (await machine.apply(batch, ANSWER_BYTES_MAX)).length;
      await nextTurn();
    }
    if (this.index !== object?.index) return;
    if (object.revision !== 0 && object.revision !== store.revision)
      throw new BackupError(
        "BACKUP_DIVERGED",
        `replaying ${object.name} gives revision ${store.revision}, but the cluster had ${object.revision}: use the raftkv version that wrote it`,
      );
    this.#bytesSinceCheckpoint += object.bytes;
    if (this.#bytesSinceCheckpoint < CHECKPOINT_BYTES || this.#directory === null) return;
    this.#bytesSinceCheckpoint = 0;
    await store.checkpoint(() => Promise.resolve());
  }

  async close(): Promise<void> {
    await this.store.close();
    if (this.#directory !== null) await rm(this.#directory, { recursive: true, force: true });
  }
}
