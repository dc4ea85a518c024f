// Fakes the connection, the clock and the Raft cores around a real `SnapshotSender` and `SnapshotReceiver`.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { closeWithTest, temporaryDirectory, until } from "@raftkv/kit";
import { decodeDataMessage, encodeSnapshotMessage } from "@raftkv/protocol/peer";
import type { SnapshotMessage } from "@raftkv/protocol/peer";
import { Store, installSnapshot } from "@raftkv/store";
import { groupId, logIndex, serverId, term } from "raft-ts";
import type { InstallSnapshot, LogBase, ServerId } from "raft-ts";
import { createLogger } from "../../dist/log-lines/logger.js";
import { Bandwidth } from "../../dist/group/snapshot/bandwidth.js";
import { SnapshotReceiver } from "../../dist/group/snapshot/receiver.js";
import type { ReceivedSnapshot } from "../../dist/group/snapshot/receiver.js";
import { SnapshotSender } from "../../dist/group/snapshot/sender.js";
import type { SnapshotSenderOptions } from "../../dist/group/snapshot/sender.js";
import { fromWire, toWire } from "../../dist/group/snapshot/wire.js";

export const LEADER = serverId("leader");
export const FOLLOWER = serverId("follower");
const GROUP = groupId(1);
export const TERM = term(7);
export const IDLE_MS = 10_000;
/** The test's clock runs faster than the real disk, so the sender must not time out by default. */
export const NEVER_IDLE_MS = 1e9;
const CONFIGURATION = {
  lease: null,
  voters: [LEADER, FOLLOWER],
  outgoing: [],
  learners: [],
  witnesses: [],
  autoLeave: false,
};
export const VALUE = Buffer.alloc(4_000, "v");

export const baseAt = (index: number): LogBase => ({
  index: logIndex(index),
  term: term(1),
  configuration: CONFIGURATION,
});

interface OnTheWay {
  readonly to: ServerId;
  readonly message: SnapshotMessage;
}

/** A leader and a follower with real stores, and a connection between them that a test can cut, damage and read. */
export class SnapshotLink {
  readonly root = temporaryDirectory();
  readonly directory = join(this.root, "target");
  readonly sender: SnapshotSender;
  receiver: SnapshotReceiver;
  nowMs = 1;
  readonly delivered: SnapshotMessage[] = [];
  readonly reports: { readonly peer: ServerId; readonly ok: boolean }[] = [];
  readonly announcements: InstallSnapshot[] = [];
  readonly received: ReceivedSnapshot[] = [];
  streamsOpened = 0;
  hasSpace: (bytes: number) => boolean = () => true;
  /** Whether the follower's core awaits a snapshot from `LEADER` in `TERM`. It never awaits one from another. */
  coreExpectsLeader = true;
  /** Intercepts each message. It returns the message to deliver, or null to drop it. */
  onWay: (sent: OnTheWay) => SnapshotMessage | null = ({ message }) => message;

  #store: Store | null = null;

  /** Sets how long the leader waits for a silent follower. */
  readonly setSenderIdleMs: (idleMs: number) => void;

  private constructor() {
    const options = {
      bandwidth: new Bandwidth(1e12),
      mayHurry: () => false,
      isRateFixed: false,
      idleMs: NEVER_IDLE_MS,
      openSnapshot: () => {
        this.streamsOpened += 1;
        return this.store.openSnapshot();
      },
      baseAt,
      announce: (message) => this.announcements.push(message),
      send: (to, message) => this.#carry(to, { group: GROUP, ...toWire(message) }),
      reported: (peer, ok) => this.reports.push({ peer, ok }),
      logger: createLogger("silent", "n1", () => ({ group: 1, term: 1 })),
    } satisfies SnapshotSenderOptions;
    this.setSenderIdleMs = (idleMs) => void (options.idleMs = idleMs);
    this.sender = new SnapshotSender(options);
    this.receiver = this.newReceiver();
  }

  get store(): Store {
    if (this.#store === null) throw new Error("the store is open once the link was created");
    return this.#store;
  }

  /** Opens a link whose leader has 200 entries. It is closed when the test ends. */
  static async open(): Promise<SnapshotLink> {
    const link = new SnapshotLink();
    link.#store = await Store.open(join(link.root, "source"));
    closeWithTest(link);
    link.store.attachGroup({ metadata: () => new Map() });
    await link.writeOnLeader(200);
    return link;
  }

  async writeOnLeader(entries: number): Promise<void> {
    const batch = this.store.beginBatch();
    for (let i = 0; i < entries; i += 1) {
      batch.beginEntry(this.store.applied.index + 1, 1);
      batch.put(Buffer.from(`k${this.store.applied.index}`), VALUE);
    }
    await this.store.applyMutationsRaft(batch);
  }

  newReceiver(): SnapshotReceiver {
    return new SnapshotReceiver({
      directory: this.directory,
      storeOptions: {},
      idleMs: IDLE_MS,
      expects: (from, ofTerm) => this.coreExpectsLeader && from === LEADER && ofTerm === TERM,
      hasSpace: (bytes) => this.hasSpace(bytes),
      send: (to, message) => this.#carry(to, { group: GROUP, ...toWire(message) }),
      onReceived: (received) => this.received.push(received),
      logger: createLogger("silent", "n2", () => ({ group: 1, term: 1 })),
    });
  }

  dropIf(isLost: (message: SnapshotMessage) => boolean): void {
    this.onWay = ({ message }) => (isLost(message) ? null : message);
  }

  /** Delivers the next `count` chunks and drops all later ones. Returns a running count of both. */
  dropChunksAfter(count: number): { readonly chunksSent: number } {
    const counter = { chunksSent: 0 };
    this.dropIf(({ kind }) => {
      if (kind !== "chunk") return false;
      counter.chunksSent += 1;
      return counter.chunksSent > count;
    });
    return counter;
  }

  deliverAll(): void {
    this.dropIf(() => false);
  }

  #carry(to: ServerId, message: SnapshotMessage): void {
    const decoded = decodeDataMessage(encodeSnapshotMessage(message)) as SnapshotMessage;
    const arriving = this.onWay({ to, message: decoded });
    if (arriving === null) return;
    this.delivered.push(arriving);
    setImmediate(() => {
      if (to === LEADER) this.sender.received(FOLLOWER, fromWire(arriving), this.nowMs);
      else this.receiver.message(LEADER, fromWire(arriving), this.nowMs);
    });
  }

  announce(base = baseAt(100)): void {
    const to = { kind: "installSnapshot", from: LEADER, to: FOLLOWER, term: TERM } as const;
    this.sender.announced([{ ...to, base, withData: true }], this.nowMs);
    this.receiver.begin({ kind: "receive", from: LEADER, term: TERM, base }, this.nowMs);
  }

  /** Ticks both ends until `done` returns true. */
  async tickUntil(what: string, done: () => boolean): Promise<void> {
    const look = (): true | null => {
      if (done()) return true;
      this.#tick();
      return null;
    };
    // Each poll advances the test's clock by 250 ms, so a slow link needs ten seconds of real time on any machine.
    await until(what, look);
  }

  /** Advances the test's clock by `ms`, without waiting for the disk. */
  async advanceMs(ms: number): Promise<void> {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.#tick();
      await new Promise((resolve) => setImmediate(resolve));
    }
  }

  #tick(): void {
    this.nowMs += 250;
    this.sender.tick(this.nowMs);
    this.receiver.tick(this.nowMs);
  }

  /** Completes the transfer, installs the snapshot, and checks that it equals the leader's store. */
  async finishAndCompare(): Promise<void> {
    await this.tickUntil("the snapshot is there", () => this.received.length > 0);
    await this.receiver.install(async () => {
      await installSnapshot(this.directory);
      return true;
    });
    const store = await Store.open(this.directory);
    expect(store.applied.index).to.equal(this.received[0]?.base.index);
    expect((await store.hash()).hash).to.equal((await this.store.hash(store.revision)).hash);
    await store.close();
  }

  /** Returns how many messages of this kind were delivered. */
  countOf(kind: SnapshotMessage["kind"]): number {
    return this.delivered.filter((message) => message.kind === kind).length;
  }

  async chunksInSnapshot(): Promise<number> {
    const reader = await this.store.openSnapshot();
    let chunks = 0;
    while ((await reader.chunk(chunks)) !== null) chunks += 1;
    await reader.close();
    return chunks;
  }

  async close(): Promise<void> {
    this.sender.stop();
    await this.receiver.stop();
    await this.store.close();
    rmSync(this.root, { recursive: true, force: true });
  }
}
