import type { SnapshotBody, SnapshotMessage } from "@raftkv/protocol";
import { discardSnapshot, receiveSnapshot } from "@raftkv/store";
import type { SnapshotWriter, StoreOptions } from "@raftkv/store";
import type { LogBase, ServerId, SnapshotTask, Term } from "raft-ts";
import { delay as pause, nextTurn } from "@raftkv/protocol/timers";
import type { Logger } from "../../log-lines/logger.js";
import type { CpuThrottle } from "../../pace/cpu-throttle.js";
import { Arrival } from "./arrival.js";
import { HEALING_TERM } from "./healing-sender.js";
import { senderTimeoutMs } from "./sender-timeout.js";
import { saysQuiet, sizeIn } from "./sender.js";

/** The fetch is repeated after this much silence, since the request or the chunks may have been lost. */
const FETCH_AGAIN_MS = 500;
/** The CPU throttle is loosened at this interval, so that a transfer finishes even on a busy machine. */
const HURRY_MS = 15_000;
/** The retry delay after running out of disk space. It is long, because each attempt fills the disk again. */
const ROOM_AGAIN_MS = 60_000;
/** The most chunks queued for the disk. No sender's window is this large. Excess chunks are dropped and refetched. */
const QUEUED_CHUNKS_MAX = 64;

export interface SnapshotReceiverOptions {
  readonly directory: string;
  readonly storeOptions: Partial<StoreOptions>;
  /** Whether the core awaits a snapshot from this leader and term (R23). */
  readonly expects: (from: ServerId, term: Term) => boolean;
  /** The longest wait for a deposed leader's next chunk, and for the next leader's announcement. */
  readonly idleMs: number;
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
  /** The announcement that began the stream, which names its sender. */
  readonly wanted: Wanted;
  readonly transfer: number;
  readonly base: LogBase;
  /** Null until the new LevelDB has been created. */
  writer: SnapshotWriter | null;
  queued: number;
  /** The number of disk operations for this stream that are queued or running. */
  unfinished: number;
  hurriedMs: number;
  readonly arrival: Arrival;
  /** Whether the sender has said, since its last chunk, that no clients are active. */
  isSenderQuiet: boolean;
  /** Whether the sender had said so of the chunk that is being written. */
  isChunkQuiet: boolean;
  readonly beganMs: number;
  heardMs: number;
  /** Unlike `heardMs`, this stands still while the local disk does. */
  takenMs: number;
  /** When the last term ended that the stream has outlived, or null while it is in its first. */
  outlivedMs: number | null;
  /** Whether the snapshot is durable, and waits only for a leader to announce one. */
  isFinished: boolean;
}

/**
 * The follower's side of a snapshot transfer. It fetches the announced snapshot chunk by chunk into a new LevelDB next
 * to the current store. All disk operations, including installations, run one at a time. A stream outlives its term,
 * and serves for the snapshot that the next leader announces, provided that it reaches that one's base (R23).
 */
export class SnapshotReceiver {
  readonly #options: SnapshotReceiverOptions;
  #wanted: Wanted | null = null;
  #incoming: Incoming | null = null;
  /** The complete snapshot, until it is installed or discarded. */
  #complete: (Incoming & { readonly offeredFor: Wanted }) | null = null;
  /**
   * Whether the received files must not be deleted. This is true during an installation and after a cancelled one,
   * because the log may already start at this snapshot (S10).
   */
  #mustKeepFiles = false;
  #work: Promise<void> = Promise.resolve();
  #fetchedMs = 0;
  /** No fetch is sent before this time. */
  #againMs = 0;
  #lacksRoom = false;
  #received = 0;
  #receivedBytes = 0;

  constructor(options: SnapshotReceiverOptions) {
    this.#options = options;
  }

  /** The number of snapshots installed. */
  get received(): number {
    return this.#received;
  }

  /** Whether the wanted snapshot is not being fetched, because the disk has no room for it. */
  get lacksRoom(): boolean {
    return this.#lacksRoom && this.#wanted !== null && this.#incoming === null;
  }

  /** Ends the wait that follows a lack of room. */
  retry(): void {
    [this.#againMs, this.#lacksRoom] = [0, false];
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  /** The base of a complete snapshot that this node requested to replace its damaged store, or null. */
  get given(): LogBase | null {
    return this.#complete?.wanted.term === HEALING_TERM ? this.#complete.base : null;
  }

  /** Whether chunks are queued for the disk or being written. */
  get isTakingIn(): boolean {
    return (this.#incoming?.unfinished ?? 0) > 0;
  }

  /** The base of the leader's snapshot that is arriving, and the last announcement that it answers, or null. */
  get arriving(): ReceivedSnapshot | null {
    const incoming = this.#incoming;
    if (incoming === null || incoming.wanted.term === HEALING_TERM) return null;
    const { from, term } = this.#wanted ?? incoming.wanted;
    return { from, term, base: incoming.base };
  }

  get arrival(): Arrival | null {
    return this.#incoming?.arrival ?? null;
  }

  /** Whether a stream has stood still for so long that its sender has closed it. */
  isStalled(nowMs: number): boolean {
    const incoming = this.#incoming;
    if (incoming === null || incoming.writer?.complete === true) return false;
    return nowMs - incoming.takenMs >= this.#options.idleMs;
  }

  /** Starts fetching a snapshot, unless the one that is arriving will do. */
  begin(wanted: Wanted, nowMs: number): void {
    this.#wanted = wanted;
    if (this.given !== null) this.#complete = null;
    const incoming = this.#incoming;
    if (incoming !== null && incoming.base.index >= wanted.base.index)
      if (incoming.outlivedMs !== null || isSender(incoming.wanted, wanted.from, wanted.term)) return;
    this.#drop();
    this.#fetch(wanted, nowMs);
  }

  /** The core no longer awaits the snapshot. One that is arriving goes on, since the next leader may announce one. */
  release(nowMs: number): void {
    if (this.#incoming === null || this.arriving === null) return this.discard();
    this.#wanted = null;
    this.#incoming.outlivedMs = nowMs;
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
    const source = this.#source();
    if (source === null || !isSender(source, from, message.term)) return;
    if (message.kind === "chunk") this.#chunk(message, nowMs);
    else if (message.kind === "begin" && source === this.#wanted) this.#begun(source, message, nowMs);
    else if (saysQuiet(message) && this.#incoming !== null) this.#incoming.isSenderQuiet = true;
  }

  tick(nowMs: number): void {
    if (this.#incoming !== null) this.#lookAfter(this.#incoming, nowMs);
    const source = this.#source();
    if (source === null) return;
    // Do not fetch more while chunks are still queued for the disk.
    if ((this.#incoming?.queued ?? 0) > 0 || nowMs - this.#fetchedMs < FETCH_AGAIN_MS) return;
    this.#fetch(source, nowMs);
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
      const { offeredFor, transfer, wanted } = whole;
      this.#options.send(wanted.from, { kind: "done", term: wanted.term, transfer });
      if (offeredFor.term !== wanted.term)
        this.#options.send(offeredFor.from, { kind: "done", term: offeredFor.term, transfer: 0 });
      return true;
    });
  }

  async stop(): Promise<void> {
    this.#wanted = null;
    this.#drop();
    await this.#work;
  }

  /** Returns the announcement of the member whose chunks are accepted now, or null. */
  #source(): Wanted | null {
    const incoming = this.#incoming;
    return incoming === null || incoming.outlivedMs === null ? this.#awaited() : incoming.wanted;
  }

  #awaited(): Wanted | null {
    const wanted = this.#wanted;
    return wanted !== null && this.#options.expects(wanted.from, wanted.term) ? wanted : null;
  }

  /** Drops a stream from an earlier term if no leader has a use for it, or if its sender seems to be gone. */
  #lookAfter(incoming: Incoming, nowMs: number): void {
    const { beganMs, isFinished, outlivedMs, unfinished } = incoming;
    const { idleMs } = this.#options;
    // The time that the local disk takes is not the sender's silence.
    if (unfinished > 0 || isFinished) incoming.heardMs = nowMs;
    if (isFinished) this.#offer(incoming);
    if (outlivedMs === null || this.#incoming !== incoming) return;
    const isSilent =
      nowMs - incoming.heardMs >= senderTimeoutMs({ ranMs: incoming.heardMs - beganMs, idleMs });
    if (this.#wanted === null ? nowMs - outlivedMs >= idleMs : isSilent) this.#drop();
  }

  #fetch({ base, from, term }: Wanted, nowMs: number): void {
    this.#lacksRoom = nowMs < this.#againMs || !this.#options.hasRoom(0);
    if (this.#lacksRoom && this.#incoming?.writer?.complete === false) this.#giveBack(nowMs);
    if (this.#lacksRoom) return;
    this.#fetchedMs = nowMs;
    const { transfer = 0, writer = null } = this.#incoming ?? {};
    const next = term === HEALING_TERM && transfer === 0 ? base.index : (writer?.next ?? 0);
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
      arrival: new Arrival(this.#options.logger, nowMs),
      isSenderQuiet: false,
      isChunkQuiet: false,
      beganMs: nowMs,
      heardMs: nowMs,
      takenMs: nowMs,
      outlivedMs: null,
      isFinished: false,
    };
    this.#incoming = incoming;
    this.#fetchedMs = nowMs;
    const { index } = message.base;
    this.#options.logger.info({ index }, `receiving a snapshot of index ${index}`);
    this.#take(incoming, async () => {
      const { directory, storeOptions } = this.#options;
      await discardSnapshot(directory);
      const betweenTurns = (): Promise<void> => this.#giveWay(incoming) ?? nextTurn();
      incoming.writer = await receiveSnapshot(directory, { ...storeOptions, betweenTurns });
    });
  }

  #chunk(message: SnapshotMessage & { kind: "chunk" }, nowMs: number): void {
    const incoming = this.#incoming;
    if (incoming === null) return;
    incoming.arrival.estimatedBytes = sizeIn(message) ?? incoming.arrival.estimatedBytes;
    if (incoming.transfer !== message.transfer) return;
    const { isSenderQuiet } = incoming;
    incoming.isSenderQuiet = false;
    if (incoming.queued >= QUEUED_CHUNKS_MAX) return;
    this.#fetchedMs = nowMs;
    incoming.heardMs = incoming.takenMs = nowMs;
    this.#take(incoming, async () => {
      const { writer } = incoming;
      // Ignore a chunk that follows a lost one. `tick` repeats the fetch from the lost chunk on.
      if (writer === null || message.number > writer.next) return;
      // Acknowledge a duplicate too. It shows the sender that the link is slow, not dead.
      if (message.number < writer.next) return this.#acknowledge(incoming, writer);
      if (!this.#options.hasRoom(message.bytes.length)) return this.#giveBack(nowMs);
      incoming.isChunkQuiet = isSenderQuiet;
      await writer.add(message.bytes);
      incoming.arrival.add(message.bytes.length, nowMs);
      if (nowMs - incoming.hurriedMs >= HURRY_MS) {
        incoming.hurriedMs = nowMs;
        this.#options.cpuThrottle.hurry();
      }
      await this.#giveWay(incoming);
      this.#receivedBytes += message.bytes.length;
      if (this.#incoming !== incoming) return;
      this.#acknowledge(incoming, writer);
      if (writer.complete) await this.#finish(incoming, writer);
    });
  }

  /** Returns the pause that the throttle asks for, or null. */
  #giveWay({ isChunkQuiet }: Incoming): Promise<void> | null {
    // Without clients, the throttle would give way only to the sender and to the threads of this transfer.
    const pauseMs = isChunkQuiet && this.#options.isQuiet() ? 0 : this.#options.cpuThrottle.pauseMs();
    return pauseMs > 0 ? pause(pauseMs) : null;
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
    incoming.isFinished = true;
    this.#offer(incoming);
  }

  /** Hands a durable snapshot to the core, as soon as that awaits one. */
  #offer(incoming: Incoming): void {
    const offeredFor = this.#awaited();
    if (offeredFor === null) return;
    this.#incoming = null;
    this.#wanted = null;
    this.#complete = { ...incoming, offeredFor };
    this.#options.onReceived({ from: offeredFor.from, term: offeredFor.term, base: incoming.base });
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
        const { message } = error as Error;
        this.#options.logger.warn({ error: message }, `a snapshot was thrown away: ${message}`);
        if (this.#incoming === incoming) this.#drop();
      }
    }).then(() => (incoming.unfinished -= 1));
  }

  /** Discards a partial snapshot, which frees its space for other users of the disk (W12). */
  #giveBack(nowMs: number): void {
    this.#againMs = nowMs + ROOM_AGAIN_MS;
    this.#options.logger.warn({}, "a snapshot was thrown away: the disk has no room for the whole snapshot");
    this.#drop();
  }

  #drop(): void {
    const incoming = this.#incoming;
    this.#incoming = null;
    if (incoming === null) return;
    void this.#queue(async () => {
      if (incoming.isFinished) await discardSnapshot(this.#options.directory);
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

function isSender(wanted: Wanted, from: ServerId, term: Term): boolean {
  return wanted.from === from && wanted.term === term;
}
