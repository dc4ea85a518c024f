import { tunable } from "@raftkv/base";
import { LogCompactedError, LogRangeError, WalClosedError, invariant, logIndex } from "raft-ts";
import type { AppendRequest, Frame, GroupId, LogIndex, LogWriter, Message, Raft, ServerId } from "raft-ts";
import { encodePeerFrameUncopied, peerMessageToWire } from "@raftkv/protocol/peer";
import type { PackedFrame } from "@raftkv/protocol";
import type { Lane, PeerMessage, WirePeerMessage } from "@raftkv/protocol/peer";
import { CommitNotices } from "./commit-notices.js";
import { Flood } from "./flood.js";
import { HeldAppends } from "./held-appends.js";
import { QuickFollowers } from "./quick-followers.js";

/** The most entry bytes in one frame to a peer, unless a single entry is larger. */
const FRAME_BYTES_TARGET = 1024 * 1024;
/**
 * One read of the log takes up to this much, for as many queued appends. Each read lasts several turns of a busy event
 * loop, so with a read for each append a follower would fall further behind under large writes.
 */
const READ_BYTES_MAX = tunable(8 * 1024 * 1024, [1, 512]);
/** Each entry is verified, so the read-ahead is also limited by their number (C5). */
const READ_ENTRIES_MAX = tunable(4_096, [1, 3]);
const NO_ENTRIES = Buffer.alloc(0);

export interface OutgoingOptions {
  readonly group: GroupId;
  readonly log: LogWriter;
  /** Whether the log caches recent entries in memory. A witness's log does not. */
  readonly cached: boolean;
  readonly self: ServerId;
  readonly raft: Pick<Raft, "commitIndex" | "configuration">;
  /** The longest delay for entries sent to a follower that is not needed for a quorum. 0 disables the delay. */
  readonly spareWaitMs: number;
  readonly send: (peer: ServerId, lane: Lane, frame: PackedFrame) => void;
  /** Called when reading the log fails, which is fatal (R17). */
  readonly onFailed: (error: unknown) => void;
  /** The clock that measures how often entries are appended. Defaults to `performance.now`. */
  readonly nowMs?: () => number;
}

/** Messages that will be sent as one frame, to one peer and over one of its connections ("lanes"). */
interface Batch {
  readonly peer: ServerId;
  readonly lane: Lane;
  wire: WirePeerMessage[];
  bytes: number;
  lastIndex: LogIndex;
  /** Whether every message in the batch may be delayed. */
  mayWait: boolean;
}

/** One peer's appends that need a disk read. */
interface DiskQueue {
  waiting: number;
  last: Promise<void>;
  /** The last append in the queue, and the entries that have been read ahead for the next ones. */
  newest: AppendRequest;
  ahead: readonly Frame[];
}

/**
 * Adds entry bodies to the core's messages and packs them into frames. Heartbeats use a separate lane (C5).
 *
 * A message can wait in three places: a commit notice in `#notices`, an append whose entries are not cached in
 * `#diskQueues`, and an append to a "spare" follower, which the quorum does not need, in `#delayedAppends`.
 */
export class Outgoing {
  readonly #options: OutgoingOptions;
  readonly #quickFollowers: QuickFollowers;
  readonly #delayedAppends: HeldAppends;
  readonly #flood = new Flood();
  readonly #notices = new CommitNotices(
    (notices) => this.#send(notices),
    (follower) => !this.#flood.isOn && this.#quickFollowers.hasReaders(follower),
  );
  /** Each peer's queue of appends that need a disk read. One read runs at a time, to leave room for other work (C5). */
  readonly #diskQueues = new Map<ServerId, DiskQueue>();
  /** The total number of appends in `#diskQueues`. */
  #diskQueuedCount = 0;
  /** The term of the append that was last queued for a disk read. Queued appends of other terms are dropped. */
  #diskQueuedTerm = 0;
  /** The most recently joined range of entries. The next follower usually needs the same range. */
  #lastJoin: { readonly first: Frame; readonly count: number; readonly bytes: Buffer } | null = null;

  constructor(options: OutgoingOptions) {
    this.#options = options;
    const { nowMs, raft, self, spareWaitMs } = options;
    this.#quickFollowers = new QuickFollowers({ self, configuration: () => raft.configuration }, nowMs);
    this.#delayedAppends = new HeldAppends({
      maxMs: spareWaitMs,
      commitIndex: () => raft.commitIndex,
      release: (peer) => this.#sendDelayed(peer),
    });
  }

  get isFlooded(): boolean {
    return this.#flood.isOn;
  }

  /** Learns from an incoming message which followers are fast and which have clients that read or watch. */
  received(message: Message): void {
    this.#flood.note(message);
    if (message.kind === "readIndexRequest") this.#quickFollowers.reads(message.from);
    if (message.kind === "appendResponse" && message.success)
      this.#quickFollowers.acked(message.from, message.matchIndex, message.term);
  }

  /** Sends the messages in order, except that commit notices may be delayed or dropped. */
  send(messages: readonly Message[]): void {
    for (const message of messages) this.#flood.note(message);
    const inOrder =
      this.#diskQueuedCount === 0 ? messages : messages.filter((message) => !this.#wouldOvertake(message));
    this.#send(this.#notices.sift(inOrder));
  }

  /**
   * Whether `message` is an empty append to a peer whose earlier appends are still waiting for a disk read. Such an
   * append is dropped. It must be dropped before `CommitNotices` sees it, because `CommitNotices` would assume that the
   * append delivers the commit index, and would discard the peer's commit notice.
   */
  #wouldOvertake(message: Message): boolean {
    if (message.kind !== "appendRequest" || message.entries.from !== message.entries.to) return false;
    return this.#diskQueuedFor(message.to) > 0;
  }

  #diskQueuedFor(peer: ServerId): number {
    return this.#diskQueuedCount === 0 ? 0 : (this.#diskQueues.get(peer)?.waiting ?? 0);
  }

  #send(messages: readonly Message[]): void {
    const spareFollowers = this.#quickFollowers.spareAmong(messages);
    const batches = new Map<string, Batch>();
    for (const message of messages) {
      const fullMessage = message.kind === "appendRequest" ? this.#withBodies(message) : message;
      if (fullMessage === null) continue;
      const { to: peer } = fullMessage;
      const lane = laneOf(fullMessage);
      const key = `${lane}/${peer}`;
      let batch = batches.get(key);
      if (batch === undefined) {
        const mayWait = spareFollowers.has(peer) || this.#delayedAppends.has(peer);
        batch = { peer, lane, wire: [], bytes: 0, lastIndex: logIndex(0), mayWait };
        batches.set(key, batch);
      }
      const bytes = fullMessage.kind === "appendRequest" ? fullMessage.entries.length : 0;
      this.#addToBatch(batch, fullMessage, bytes);
      if (message.kind === "appendRequest") batch.lastIndex = logIndex(message.entries.to - 1);
      // Entries may be delayed only for a spare follower. For a message without entries, its kind decides.
      const messageMayWait = bytes > 0 ? spareFollowers.has(peer) : isDelayable(fullMessage);
      if (!messageMayWait) batch.mayWait = false;
    }
    for (const batch of batches.values()) this.#sendOrDelay(batch);
    this.#lastJoin = null;
  }

  /** Adds a message with `bytes` of entries. If the frame would grow too large, the batch so far is sent first. */
  #addToBatch(batch: Batch, message: PeerMessage, bytes: number): void {
    if (batch.bytes > 0 && batch.bytes + bytes > FRAME_BYTES_TARGET) {
      this.#emit(batch.peer, batch.lane, batch.wire);
      batch.wire = [];
      batch.bytes = 0;
    }
    batch.wire.push(peerMessageToWire(message));
    batch.bytes += bytes;
  }

  #sendOrDelay({ peer, lane, wire, bytes, lastIndex, mayWait }: Batch): void {
    if (lane === "bulk" && mayWait && this.#delayedAppends.delay(peer, wire, bytes, lastIndex)) return;
    // A control message may depend on the entries that are delayed for this peer, so send the entries first. Heartbeats
    // are the exception: a batch of only heartbeats has `mayWait` set, and the entries stay delayed.
    if (lane === "control" && !mayWait) this.#sendDelayed(peer);
    this.#emit(peer, lane, wire);
  }

  #emit(peer: ServerId, lane: Lane, wire: readonly WirePeerMessage[]): void {
    // Send the peer's delayed appends first, because the follower would reject an append that overtook them.
    if (lane === "bulk") this.#sendDelayed(peer);
    this.#options.send(peer, lane, encodePeerFrameUncopied(this.#options.group, wire));
  }

  #sendDelayed(peer: ServerId): void {
    const wire = this.#delayedAppends.take(peer);
    if (wire.length > 0) this.#options.send(peer, "bulk", encodePeerFrameUncopied(this.#options.group, wire));
  }

  /**
   * Returns the append with its entry bodies, or null if it was queued for a disk read. Later appends to the same peer
   * queue behind it, because the follower would reject an append that arrived out of order (R12, R13).
   */
  #withBodies(message: AppendRequest): PeerMessage | null {
    const { from, to: endIndex } = message.entries;
    const waiting = this.#diskQueuedFor(message.to);
    if (from === endIndex) return waiting > 0 ? null : { ...message, entries: NO_ENTRIES };
    const { cached, group, log } = this.#options;
    const frames = cached && waiting === 0 ? log.cached(group, from, endIndex, Infinity) : null;
    if (frames !== null) return { ...message, entries: this.#join(frames) };
    this.#diskQueuedTerm = message.term;
    this.#queueForDisk(message);
    return null;
  }

  #queueForDisk(message: AppendRequest): void {
    const peer = message.to;
    const newest = this.#diskQueues.get(peer)?.newest;
    // A repeated probe is dropped. The core sends one each heartbeat, and on a slow disk they would pile up (R12).
    if (newest?.term === message.term && newest.prevLogIndex === message.prevLogIndex) return;
    const queue = this.#diskQueues.get(peer) ?? {
      waiting: 0,
      last: Promise.resolve(),
      newest: message,
      ahead: [],
    };
    this.#diskQueues.set(peer, queue);
    queue.newest = message;
    queue.waiting += 1;
    this.#diskQueuedCount += 1;
    queue.last = queue.last
      .then(() => (message.term === this.#diskQueuedTerm ? this.#sendFromDisk(message, queue) : undefined))
      .catch((error: unknown) => {
        if (!isOutdated(error)) this.#options.onFailed(error);
      })
      .finally(() => {
        queue.waiting -= 1;
        this.#diskQueuedCount -= 1;
        if (queue.waiting === 0) this.#diskQueues.delete(peer);
      });
  }

  async #sendFromDisk(message: AppendRequest, queue: DiskQueue): Promise<void> {
    const { group, log } = this.#options;
    const { from, to: endIndex, runs } = message.entries;
    let read = queue.ahead[0]?.index === from ? queue.ahead : [];
    // If a read fails, the log may have been truncated, so nothing that was read ahead is kept.
    queue.ahead = [];
    const aheadTo = logIndex(Math.max(endIndex, Math.min(queue.newest.entries.to, from + READ_ENTRIES_MAX)));
    while (from + read.length < endIndex) {
      const range = { from: logIndex(from + read.length), to: aheadTo };
      const maxBytes = Math.min(queue.waiting * FRAME_BYTES_TARGET, READ_BYTES_MAX);
      read = read.concat(await log.read(group, range, { maxBytes }));
    }
    const frames = read.slice(0, endIndex - from);
    queue.ahead = read.slice(endIndex - from);
    // Another leader may have replaced the entries during the read, which makes the message obsolete.
    let at = 0;
    for (const run of runs) {
      for (let index = run.from; index < run.to; index = logIndex(index + 1)) {
        if (frames[at]?.term !== run.term) return;
        at += 1;
      }
    }
    this.#emit(message.to, "bulk", [peerMessageToWire({ ...message, entries: this.#join(frames) })]);
  }

  /** Concatenates the frames. Frames that were encoded together are adjacent in memory and need no copy. */
  #join(frames: readonly Frame[]): Buffer {
    const first = frames[0];
    invariant(first !== undefined, "a range that is not empty has frames");
    if (this.#lastJoin !== null && this.#lastJoin.first === first && this.#lastJoin.count === frames.length)
      return this.#lastJoin.bytes;
    const bytes = contiguousSlice(frames) ?? Buffer.concat(frames.map((frame) => frame.bytes));
    this.#lastJoin = { first, count: frames.length, bytes };
    return bytes;
  }
}

/** Whether a read failed only because the entries were replaced or compacted, or the log was closed (R17). */
function isOutdated(error: unknown): boolean {
  return (
    error instanceof LogRangeError || error instanceof LogCompactedError || error instanceof WalClosedError
  );
}

/** Returns the frames as one slice of their buffer, or null if they are not contiguous in it. */
function contiguousSlice(frames: readonly Frame[]): Buffer | null {
  const first = frames[0];
  if (first === undefined) return null;
  let end = first.start;
  for (const frame of frames) {
    if (frame.source !== first.source || frame.start !== end) return null;
    ({ end } = frame);
  }
  return first.source.subarray(first.start, end);
}

/** Whether the message may be delayed, or sent while earlier appends are still delayed. */
function isDelayable({ kind }: PeerMessage): boolean {
  return kind === "appendRequest" || kind === "commitNotice" || kind === "heartbeatRequest";
}

function laneOf(message: PeerMessage): Lane {
  switch (message.kind) {
    case "appendRequest":
    case "appendResponse":
    case "commitNotice":
      return "bulk";
    default:
      return "control";
  }
}
