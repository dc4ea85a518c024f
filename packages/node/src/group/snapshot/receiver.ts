import type { SnapshotBody, SnapshotMessage } from "@raftkv/protocol";
import { discardSnapshot, receiveSnapshot } from "@raftkv/store";
import type { SnapshotWriter, StoreOptions } from "@raftkv/store";
import type { LogBase, ServerId, SnapshotTask, Term } from "raft-ts";
import { delay as pause } from "@raftkv/protocol/timers";
import type { Logger } from "../../log-lines/logger.js";
import type { CpuThrottle } from "../../pace/cpu-throttle.js";
import { ASKED } from "./giver.js";
import { saysQuiet } from "./sender.js";

/** The fetch is repeated after this much silence, since the request or the chunks may have been lost. */
const FETCH_AGAIN_MS = 500;
/** The CPU throttle is loosened at this interval, so that a transfer finishes even on a busy machine. */
const HURRY_MS = 15_000;
/** A long transfer logs how far it is at this interval. */
const TELL_MS = 10_000;
const MIB = 1024 * 1024;
/** The retry delay after running out of disk space. It is long, because each attempt fills the disk again. */
const ROOM_AGAIN_MS = 60_000;
/** The most chunks queued for the disk. No sender's window is this large. Excess chunks are dropped and refetched. */
const QUEUED_CHUNKS_MAX = 64;

export interface SnapshotReceiverOptions {
  readonly directory: string;
  readonly storeOptions: Partial<StoreOptions>;
  /** Whether chunks from this leader and term should be accepted (R23). */
  readonly expects: (from: ServerId, term: Term) => boolean;
  /** Reserves disk space for a chunk, and returns whether there is enough (W12). */
  readonly hasRoom: (bytes: number) => boolean;
  readonly cpuThrottle: CpuThrottle;
  /** Whether this member has no active clients of its own. */
  readonly isQuiet: () => boolean;
  readonly send: (to: ServerId, message: Omit<SnapshotMessage, "group" | "kind"> & SnapshotBody) => void;
  /** Called when a snapshot is complete, verified and durable next to the current store. */
  readonly onReceived: (received: ReceivedSnapshot) => void;
  readonly logger: Logger;
}

export interface ReceivedSnapshot {
  readonly from: ServerId;
  readonly term: Term;
  readonly base: LogBase;
}

type Wanted = Extract<SnapshotTask, { kind: "receive" }>;

interface Incoming {
  readonly wanted: Wanted;
  readonly transfer: number;
  readonly base: LogBase;
  /** Null until the new LevelDB has been created. */
  writer: SnapshotWriter | null;
  queued: number;
  /** The number of disk operations for this stream that are queued or running. */
  unfinished: number;
  hurriedMs: number;
  toldMs: number;
  bytes: number;
  /** Whether the sender has said, since its last chunk, that no clients are active. */
  isSenderQuiet: boolean;
}

/**
 * The follower's side of a snapshot transfer. It fetches the announced snapshot chunk by chunk into a new LevelDB next
 * to the current store. All disk operations, including installations, run one at a time.
 */
export class SnapshotReceiver {
  readonly #options: SnapshotReceiverOptions;
  #wanted: Wanted | null = null;
  #incoming: Incoming | null = null;
  /** The complete snapshot, until it is installed or discarded. */
  #complete: Incoming | null = null;
  /**
   * Whether the received files must not be deleted. This is true during an installation and after a cancelled one,
   * because the log may already start at this snapshot (S10).
   */
  #mustKeepFiles = false;
  #work: Promise<void> = Promise.resolve();
  #fetchedMs = 0;
  /** No fetch is sent before this time. */
  #againMs = 0;
  #received = 0;
  #receivedBytes = 0;

  constructor(options: SnapshotReceiverOptions) {
    this.#options = options;
  }

  /** The number of snapshots installed. */
  get received(): number {
    return this.#received;
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  /** The base of a complete snapshot that this node requested to replace its damaged store, or null. */
  get given(): LogBase | null {
    return this.#complete?.wanted.term === ASKED ? this.#complete.base : null;
  }

  /** Whether chunks are queued for the disk or being written. */
  get isTakingIn(): boolean {
    return (this.#incoming?.unfinished ?? 0) > 0;
  }

  /** Starts fetching a snapshot, and drops the partial data of any other snapshot. */
  begin(wanted: Wanted, nowMs: number): void {
    this.#wanted = wanted;
    if (this.given !== null) this.#complete = null;
    const incoming = this.#incoming;
    const { from, term, base } = wanted;
    if (incoming?.wanted.from === from && incoming.wanted.term === term && incoming.base.index >= base.index)
      return;
    this.#drop();
    this.#fetch(wanted, nowMs);
  }

  discard(): void {
    this.#wanted = null;
    this.#drop();
    this.#complete = null;
    void this.#queue(async () => {
      if (!this.#mustKeepFiles) await discardSnapshot(this.#options.directory);
    });
  }

  message(from: ServerId, message: SnapshotMessage, nowMs: number): void {
    const wanted = this.#wanted;
    if (wanted === null || wanted.from !== from || wanted.term !== message.term) return;
    if (!this.#options.expects(from, message.term)) return;
    if (message.kind === "begin") this.#begun(wanted, message, nowMs);
    else if (message.kind === "chunk") this.#chunk(message, nowMs);
    else if (saysQuiet(message) && this.#incoming !== null) this.#incoming.isSenderQuiet = true;
  }

  tick(nowMs: number): void {
    const wanted = this.#wanted;
    if (wanted === null || !this.#options.expects(wanted.from, wanted.term)) return;
    // Do not fetch more while chunks are still queued for the disk.
    if ((this.#incoming?.queued ?? 0) > 0 || nowMs - this.#fetchedMs < FETCH_AGAIN_MS) return;
    this.#fetch(wanted, nowMs);
  }

  /**
   * Runs `install` after the queued disk operations, and notifies the sender on success. Returns false if `install` was
   * cancelled. Later operations wait for the installation, because the log may already refer to this snapshot (S10).
   */
  install(install: () => Promise<boolean>): Promise<boolean> {
    this.#wanted = null;
    const whole = this.#complete;
    this.#complete = null;
    return this.#queue(async () => {
      this.#mustKeepFiles = true;
      if (!(await install())) return false;
      this.#mustKeepFiles = false;
      this.#received += 1;
      if (whole === null) return true;
      const { transfer, wanted } = whole;
      this.#options.send(wanted.from, { kind: "done", term: wanted.term, transfer });
      return true;
    });
  }

  async stop(): Promise<void> {
    this.#wanted = null;
    this.#drop();
    await this.#work;
  }

  #fetch({ base, from, term }: Wanted, nowMs: number): void {
    if (nowMs < this.#againMs || !this.#options.hasRoom(0)) return;
    this.#fetchedMs = nowMs;
    const { transfer = 0, writer = null } = this.#incoming ?? {};
    const next = term === ASKED && transfer === 0 ? base.index : (writer?.next ?? 0);
    this.#options.send(from, { kind: "fetch", term, transfer, next });
  }

  #begun(wanted: Wanted, message: SnapshotMessage & { kind: "begin" }, nowMs: number): void {
    if (message.base.index < wanted.base.index || this.#incoming?.transfer === message.transfer) return;
    this.#drop();
    const incoming: Incoming = {
      wanted,
      transfer: message.transfer,
      base: message.base,
      writer: null,
      queued: 0,
      unfinished: 0,
      hurriedMs: nowMs,
      toldMs: nowMs,
      bytes: 0,
      isSenderQuiet: false,
    };
    this.#incoming = incoming;
    this.#fetchedMs = nowMs;
    const { index } = message.base;
    this.#options.logger.info({ index }, `receiving a snapshot of index ${index}`);
    this.#take(incoming, async () => {
      const { directory, storeOptions } = this.#options;
      await discardSnapshot(directory);
      incoming.writer = await receiveSnapshot(directory, storeOptions);
    });
  }

  #chunk(message: SnapshotMessage & { kind: "chunk" }, nowMs: number): void {
    const incoming = this.#incoming;
    if (incoming === null || incoming.transfer !== message.transfer) return;
    const { isSenderQuiet } = incoming;
    incoming.isSenderQuiet = false;
    if (incoming.queued >= QUEUED_CHUNKS_MAX) return;
    this.#fetchedMs = nowMs;
    this.#take(incoming, async () => {
      const { writer } = incoming;
      // Ignore a chunk that follows a lost one. `tick` repeats the fetch from the lost chunk on.
      if (writer === null || message.number > writer.next) return;
      if (message.number < writer.next) {
        // Acknowledge a duplicate too. It shows the sender that the link is slow, not dead.
        this.#acknowledge(incoming, writer);
        return;
      }
      if (!this.#options.hasRoom(message.bytes.length)) {
        // Throwing discards the partial snapshot, which frees its space for other users of the disk (W12).
        this.#againMs = nowMs + ROOM_AGAIN_MS;
        throw new Error("the disk has no room for the whole snapshot");
      }
      await writer.add(message.bytes);
      this.#tell(incoming, message.bytes.length, nowMs);
      if (nowMs - incoming.hurriedMs >= HURRY_MS) {
        incoming.hurriedMs = nowMs;
        this.#options.cpuThrottle.hurry();
      }
      // Without clients, the throttle would give way only to the sender and to the threads of this transfer.
      const pauseMs = isSenderQuiet && this.#options.isQuiet() ? 0 : this.#options.cpuThrottle.pauseMs();
      if (pauseMs > 0) await pause(pauseMs);
      this.#receivedBytes += message.bytes.length;
      if (this.#incoming !== incoming) return;
      this.#acknowledge(incoming, writer);
      if (writer.complete) await this.#finish(incoming, writer);
    });
  }

  #tell(incoming: Incoming, addedBytes: number, nowMs: number): void {
    incoming.bytes += addedBytes;
    if (nowMs - incoming.toldMs < TELL_MS) return;
    incoming.toldMs = nowMs;
    const { base, bytes } = incoming;
    this.#options.logger.info(
      { index: base.index, bytes },
      `${Math.round(bytes / MIB)} MiB of the snapshot of index ${base.index} have arrived so far`,
    );
  }

  #acknowledge({ transfer, wanted }: Incoming, { next }: SnapshotWriter): void {
    this.#options.send(wanted.from, { kind: "ack", term: wanted.term, transfer, next });
  }

  async #finish(incoming: Incoming, writer: SnapshotWriter): Promise<void> {
    await writer.finish();
    if (this.#incoming !== incoming) {
      await discardSnapshot(this.#options.directory);
      return;
    }
    this.#incoming = null;
    this.#wanted = null;
    this.#complete = incoming;
    const { wanted, base } = incoming;
    this.#options.onReceived({ from: wanted.from, term: wanted.term, base });
  }

  /**
   * Queues a disk operation for a stream. The operation is skipped if the stream has been dropped. If the operation
   * fails, the stream is dropped.
   */
  #take(incoming: Incoming, step: () => Promise<void>): void {
    incoming.queued += 1;
    incoming.unfinished += 1;
    void this.#queue(async () => {
      incoming.queued -= 1;
      if (this.#incoming !== incoming || this.#mustKeepFiles) return;
      try {
        await step();
      } catch (error) {
        // The current store is untouched, and the snapshot is fetched again from the start.
        this.#options.logger.warn(
          { error: (error as Error).message },
          `a snapshot was thrown away: ${(error as Error).message}`,
        );
        if (this.#incoming === incoming) this.#drop();
      }
    }).then(() => (incoming.unfinished -= 1));
  }

  #drop(): void {
    const incoming = this.#incoming;
    this.#incoming = null;
    if (incoming === null) return;
    void this.#queue(async () => {
      await incoming.writer?.abort();
    });
  }

  #queue<Result>(step: () => Promise<Result>): Promise<Result> {
    const done = this.#work.then(step);
    const failed = (error: unknown): void =>
      this.#options.logger.warn({ error: (error as Error).message }, `snapshot: ${(error as Error).message}`);
    this.#work = done.then(() => undefined, failed);
    return done;
  }
}
