// The leader announces a snapshot, and the follower asks for it with a `fetch`, which it repeats after silence. The
// leader sends a `begin` and numbered `chunk`s, which the follower answers with `ack`s. `receiver.release` says that
// the Raft core no longer awaits the snapshot. Unlike `discard`, it lets one that is arriving go on.
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { temporaryDirectory, until } from "@raftkv/kit";
import { decodeSnapshotMessage, encodeSnapshotMessage } from "@raftkv/protocol";
import type { SnapshotMessage } from "@raftkv/protocol";
import { Store, installSnapshot } from "@raftkv/store";
import { groupId, logIndex, serverId, term } from "raft-ts";
import type { InstallSnapshot, LogBase, ServerId } from "raft-ts";
import { createLogger } from "../../../dist/log-lines/logger.js";
import { Bandwidth } from "../../../dist/group/snapshot/bandwidth.js";
import { CpuThrottle } from "../../../dist/pace/cpu-throttle.js";
import { SnapshotReceiver } from "../../../dist/group/snapshot/receiver.js";
import type { ReceivedSnapshot } from "../../../dist/group/snapshot/receiver.js";
import { SnapshotSender } from "../../../dist/group/snapshot/sender.js";
import type { SnapshotSenderOptions } from "../../../dist/group/snapshot/sender.js";
import { fromWire, toWire } from "../../../dist/group/snapshot/wire.js";

const LEADER = serverId("leader");
const FOLLOWER = serverId("follower");
const GROUP = groupId(1);
const TERM = term(7);
const IDLE_MS = 10_000;
/** The test's clock runs faster than the real disk, so the sender must not time out by default. */
const NEVER_IDLE_MS = 1e9;
const CONFIGURATION = {
  lease: null,
  voters: [LEADER, FOLLOWER],
  outgoing: [],
  learners: [],
  witnesses: [],
  autoLeave: false,
};
const VALUE = Buffer.alloc(4_000, "v");

const baseAt = (index: number): LogBase => ({
  index: logIndex(index),
  term: term(1),
  configuration: CONFIGURATION,
});

interface OnTheWay {
  readonly to: ServerId;
  readonly message: SnapshotMessage;
}

/** A throttle that never pauses, and counts its calls. */
class CountingThrottle extends CpuThrottle {
  hurried = 0;
  asked = 0;

  override pauseMs(): number {
    this.asked += 1;
    return 0;
  }

  override hurry(): void {
    this.hurried += 1;
  }
}

/** A leader and a follower with real stores, and a connection between them that a test can cut, damage and read. */
class Link {
  readonly root = temporaryDirectory();
  readonly directory = join(this.root, "target");
  readonly sender: SnapshotSender;
  receiver: SnapshotReceiver;
  nowMs = 1;
  readonly cpuThrottle = new CountingThrottle();
  readonly carried: SnapshotMessage[] = [];
  readonly reports: { readonly peer: ServerId; readonly ok: boolean }[] = [];
  readonly announcements: InstallSnapshot[] = [];
  readonly received: ReceivedSnapshot[] = [];
  opened = 0;
  isQuiet = { sender: false, receiver: false };
  hasRoom: (bytes: number) => boolean = () => true;
  expects = (from: ServerId, ofTerm: number): boolean => from === LEADER && ofTerm === TERM;
  /** Intercepts each message. It returns the message to deliver, or null to drop it. */
  onWay: (sent: OnTheWay) => SnapshotMessage | null = ({ message }) => message;

  #store: Store | null = null;

  /** Sets how long the leader waits for a silent follower. */
  readonly givesUpAfter: (idleMs: number) => void;

  private constructor() {
    const options = {
      bandwidth: new Bandwidth(1e12),
      isQuiet: () => this.isQuiet.sender,
      idleMs: NEVER_IDLE_MS,
      openSnapshot: () => {
        this.opened += 1;
        return this.store.openSnapshot();
      },
      baseAt,
      announce: (message) => this.announcements.push(message),
      send: (to, message) => this.carry(to, { group: GROUP, ...toWire(message) }),
      reported: (peer, ok) => this.reports.push({ peer, ok }),
      logger: createLogger("silent", "n1", () => ({ group: 1, term: 1 })),
    } satisfies SnapshotSenderOptions;
    this.givesUpAfter = (idleMs) => void (options.idleMs = idleMs);
    this.sender = new SnapshotSender(options);
    this.receiver = this.newReceiver();
  }

  get store(): Store {
    if (this.#store === null) throw new Error("the store is open once the link was created");
    return this.#store;
  }

  static async create(entries = 200): Promise<Link> {
    const link = new Link();
    link.#store = await Store.open(join(link.root, "source"));
    link.store.attachGroup({ smallState: () => new Map() });
    await link.apply(entries);
    return link;
  }

  async apply(entries: number): Promise<void> {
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
      expects: (from, ofTerm) => this.expects(from, ofTerm),
      hasRoom: (bytes) => this.hasRoom(bytes),
      cpuThrottle: this.cpuThrottle,
      isQuiet: () => this.isQuiet.receiver,
      send: (to, message) => this.carry(to, { group: GROUP, ...toWire(message) }),
      onReceived: (received) => this.received.push(received),
      logger: createLogger("silent", "n2", () => ({ group: 1, term: 1 })),
    });
  }

  carry(to: ServerId, message: SnapshotMessage): void {
    const arriving = this.onWay({ to, message: decodeSnapshotMessage(encodeSnapshotMessage(message)) });
    if (arriving === null) return;
    this.carried.push(arriving);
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
  async passes(what: string, done: () => boolean): Promise<void> {
    const look = (): true | null => {
      if (done()) return true;
      this.#tick();
      return null;
    };
    // Each poll advances the test's clock by 250 ms, so a slow link needs ten seconds of real time on any machine.
    await until(what, look);
  }

  /** Advances the test's clock by `ms`, without waiting for the disk. */
  async skip(ms: number): Promise<void> {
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
  async installs(): Promise<void> {
    await this.passes("the snapshot is there", () => this.received.length > 0);
    await this.receiver.install(async () => {
      await installSnapshot(this.directory);
      return true;
    });
    const store = await Store.open(this.directory);
    expect(store.applied.index).to.equal(this.received[0]?.base.index);
    expect((await store.hash()).hash).to.equal((await this.store.hash(store.revision)).hash);
    await store.close();
  }

  kinds(): Map<string, number> {
    const counts = new Map<string, number>();
    for (const { kind } of this.carried) counts.set(kind, (counts.get(kind) ?? 0) + 1);
    return counts;
  }

  async close(): Promise<void> {
    this.sender.stop();
    await this.receiver.stop();
    await this.store.close();
    rmSync(this.root, { recursive: true, force: true });
  }
}

describe("a transfer from SnapshotSender to SnapshotReceiver (S10, R23)", () => {
  let link: Link;

  beforeEach(async () => {
    link = await Link.create();
  });
  afterEach(() => link.close());

  it("ends with the snapshot installed, the core informed and the leader's stream closed", async () => {
    link.announce();
    expect(link.sender.coveredFor(FOLLOWER)).to.equal(100);
    await link.installs();
    expect(link.received).to.deep.equal([{ from: LEADER, term: TERM, base: baseAt(200) }]);
    await link.passes("it is reported", () => link.reports.length > 0);
    expect(link.reports).to.deep.equal([{ peer: FOLLOWER, ok: true }]);
    expect(link.sender.coveredFor(FOLLOWER)).to.equal(null);
    expect(link.sender.sent).to.equal(1);
    expect(link.receiver.received).to.equal(1);
    // A repeated fetch can make the stream begin twice, so each chunk is counted once.
    const chunks = new Map(
      link.carried.flatMap((sent) => (sent.kind === "chunk" ? [[sent.number, sent.bytes.length]] : [])),
    );
    const bytes = [...chunks.values()].reduce((sum, length) => sum + length, 0);
    expect(link.receiver.receivedBytes)
      .to.equal(bytes)
      .and.to.be.above(200 * VALUE.length);
    expect(link.sender.sentBytes).to.be.at.least(bytes);
    expect(chunks.size).to.be.above(5);
  });

  it("resumes the same stream at the first lost chunk after a cut connection", async () => {
    // Each chunk and each fetch is lost the first two times that it is sent.
    const seen = new Map<string, number>();
    link.onWay = ({ message }) => {
      const name = `${message.kind} ${"number" in message ? message.number : "next" in message ? message.next : ""}`;
      const count = (seen.get(name) ?? 0) + 1;
      seen.set(name, count);
      if (message.kind === "begin" || message.kind === "done") return message;
      // Drop further requests for a new stream. One could cross the `begin`, which would then be sent twice.
      if (message.kind === "fetch" && message.transfer === 0 && count > 3) return null;
      return count <= 2 && (message.kind === "chunk" || message.kind === "fetch") ? null : message;
    };
    link.announce();
    await link.passes("it is begun", () => link.kinds().has("begin"));
    await link.apply(50);
    await link.installs();
    expect(link.opened, "streams").to.equal(1);
    expect(link.kinds().get("begin")).to.equal(1);
    // The snapshot excludes the entries applied during the transfer.
    expect(link.received[0]?.base.index).to.equal(link.store.applied.index - 50);
  });

  it("is thrown away when a chunk is damaged, and fetched again from the start", async () => {
    let damaged = 0;
    link.onWay = ({ message }) => {
      if (message.kind !== "chunk" || message.number !== 3 || damaged > 0) return message;
      damaged += 1;
      const bytes = Buffer.from(message.bytes);
      bytes[bytes.length - 1] = (bytes.at(-1) ?? 0) ^ 1;
      return { ...message, bytes };
    };
    link.announce();
    await link.installs();
    expect(damaged).to.equal(1);
    expect(link.opened, "streams").to.equal(2);
  });

  it("W12: deletes its partial snapshot when the disk has no room for the rest, and retries later", async () => {
    const hasRoom = link.hasRoom;
    let asked = 0;
    link.onWay = ({ message }) => {
      if (message.kind === "chunk" && message.number === 2) link.hasRoom = () => ((asked += 1), false);
      return message;
    };
    link.announce();
    await until("it is gone", () => asked > 0 && readdirSync(link.directory).length === 0);
    link.hasRoom = hasRoom;
    link.onWay = ({ message }) => message;
    const before = link.kinds().get("fetch");
    // The receiver waits a minute before it tries again, so it must not have fetched after half of that.
    await link.skip(30_250);
    expect(link.kinds().get("fetch"), "each try fills what room there is").to.equal(before);
    await link.skip(29_000);
    await link.installs();
  });

  it("W12: deletes a partial snapshot that has filled the disk, even if no further chunk arrives", async () => {
    link.onWay = ({ message }) => (message.kind === "chunk" && message.number >= 2 ? null : message);
    link.announce();
    await until("a part is stored", () => (link.kinds().get("ack") ?? 0) >= 2);
    link.hasRoom = () => false;
    await link.skip(1_000);
    await until("it is gone", () => readdirSync(link.directory).length === 0);
    expect(link.receiver.lacksRoom).to.equal(true);
  });

  it("W12: reserves space for each chunk, since it could fill the disk between two checks", async () => {
    let bytes = 0;
    link.hasRoom = (more) => {
      bytes += more;
      return true;
    };
    link.announce();
    await link.installs();
    expect(bytes).to.equal(link.receiver.receivedBytes);
  });

  it("does not resend chunks at every repeated fetch on a slow link", async () => {
    await link.apply(400);
    const onLink: SnapshotMessage[] = [];
    const numbers = new Set<number>();
    let sent = 0;
    let nextMs = 0;
    link.onWay = ({ message }) => {
      if (message.kind !== "chunk") return message;
      onLink.push(message);
      numbers.add(message.number);
      sent += 1;
      return null;
    };
    link.announce();
    await link.passes("the snapshot is there", () => {
      const arriving = link.nowMs < nextMs ? undefined : onLink.shift();
      if (arriving !== undefined) {
        nextMs = link.nowMs + 1_000;
        link.receiver.message(LEADER, fromWire(arriving), link.nowMs);
      }
      return link.received.length > 0;
    });
    expect(numbers.size, "more than the leader has out at one time").to.be.above(16);
    // Some chunks are resent until the sender has learned how long one takes.
    expect(sent - numbers.size, "sent again").to.be.below(60);
  });

  it("takes no chunk of another leader, term or transfer (R23)", async () => {
    const chunks: SnapshotMessage[] = [];
    link.onWay = ({ message }) => {
      if (message.kind === "chunk") chunks.push(message);
      return message.kind === "chunk" ? null : message;
    };
    link.announce();
    await link.passes("chunks are sent", () => chunks.length >= 8);
    // On a busy machine, a repeated fetch may already have caused a second `begin`.
    const begun = link.kinds().get("begin");
    // If the receiver accepted any of these chunks, the stream would be damaged and would start over.
    const first = { ...(chunks[0] as SnapshotMessage & { kind: "chunk" }), bytes: Buffer.from("another's") };
    link.receiver.message(serverId("another"), first, link.nowMs);
    link.receiver.message(LEADER, { ...first, term: term(TERM + 1) }, link.nowMs);
    link.receiver.message(LEADER, { ...first, term: term(TERM - 1) }, link.nowMs);
    link.receiver.message(LEADER, { ...first, transfer: first.transfer + 1 }, link.nowMs);
    const { expects } = link;
    link.expects = () => false;
    link.receiver.message(LEADER, first, link.nowMs);
    link.expects = expects;
    link.onWay = ({ message }) => message;
    await link.installs();
    expect(link.kinds().get("begin"), "streams").to.equal(begun);
  });

  it("is announced again to a silent follower, and then given up", async () => {
    link.onWay = ({ to, message }) => (to === LEADER && message.kind !== "fetch" ? null : message);
    link.announce();
    await link.passes("chunks arrive", () => link.receiver.receivedBytes > 0);
    link.givesUpAfter(IDLE_MS);
    link.onWay = () => null;
    await link.passes("it is announced again", () => link.announcements.length > 2);
    expect(link.reports).to.deep.equal([]);
    await link.passes("it is given up", () => link.reports.length > 0);
    expect(link.reports).to.deep.equal([{ peer: FOLLOWER, ok: false }]);
    // After a new announcement the transfer succeeds, however slow the follower's disk is.
    link.givesUpAfter(NEVER_IDLE_MS);
    link.onWay = ({ message }) => message;
    link.announce();
    await link.installs();
  });

  it("starts over when the follower has restarted", async () => {
    let count = 0;
    link.onWay = ({ message }) => (message.kind === "chunk" && (count += 1) > 4 ? null : message);
    link.announce();
    await link.passes("some of it is there", () => link.receiver.receivedBytes > 0);
    await link.receiver.stop();
    link.receiver = link.newReceiver();
    link.onWay = ({ message }) => message;
    await link.passes("the leader asks whether it still wants it", () => link.announcements.length > 0);
    link.receiver.begin({ kind: "receive", from: LEADER, term: TERM, base: baseAt(100) }, link.nowMs);
    await link.installs();
    expect(link.opened, "streams").to.equal(2);
  });

  it("leaves nothing on the disk when the core discards it, in the middle or when it is whole", async () => {
    link.announce();
    await link.passes("the snapshot is there", () => link.received.length > 0);
    expect(readdirSync(link.directory)).to.include("checkpoint.incoming");
    link.receiver.discard();
    link.announce();
    let chunks = 0;
    link.onWay = ({ message }) => {
      if (message.kind === "chunk") chunks += 1;
      return message.kind === "chunk" && chunks > 3 ? null : message;
    };
    await link.passes("some of it is there again", () => chunks > 3);
    link.receiver.discard();
    await link.receiver.stop();
    expect(readdirSync(link.directory)).to.deep.equal([]);
  });

  it("is not reported, and leaves no files, if the receiver stops during the final sync", async () => {
    let isStopped = false;
    let chunks = 0;
    const reader = await link.store.openSnapshot();
    while ((await reader.chunk(chunks)) !== null) chunks += 1;
    await reader.close();
    link.onWay = ({ message }) => {
      // The receiver sends the last acknowledgement just before it finishes the files.
      if (message.kind === "ack" && message.next === chunks) {
        isStopped = true;
        void link.receiver.stop();
      }
      return message;
    };
    link.announce();
    await link.passes("the last chunk is acknowledged", () => isStopped);
    await link.receiver.stop();
    expect([link.received, readdirSync(link.directory)]).to.deep.equal([[], []]);
  });

  it("is not asked for again while the core expects nothing of that leader (R23)", async () => {
    const { expects } = link;
    let fetches = 0;
    link.onWay = ({ message }) => ((fetches += Number(message.kind === "fetch")), null);
    link.announce();
    link.expects = () => false;
    await link.skip(2_000);
    expect(fetches).to.equal(1);
    link.expects = expects;
    await link.skip(250);
    expect(fetches).to.equal(2);
  });

  it("S10: finishes its installation before a newer snapshot is received", async () => {
    link.announce();
    await link.passes("the snapshot is there", () => link.received.length > 0);
    let intentIsDurable = (): void => undefined;
    const durable = new Promise<void>((resolve) => (intentIsDurable = resolve));
    const installed = link.receiver.install(async () => {
      await durable;
      await installSnapshot(link.directory);
      return true;
    });
    // While the log is still syncing the first snapshot's base, the leader announces a newer snapshot.
    await link.apply(50);
    link.announce(baseAt(201));
    // A repeated fetch can repeat a `begin`, so the newer stream is recognized by its index.
    const isNewer = (message: SnapshotMessage): boolean =>
      message.kind === "begin" && message.base.index > 201;
    await link.passes("the newer one is begun", () => link.carried.some(isNewer));
    for (let turn = 0; turn < 100; turn += 1) await new Promise((resolve) => setImmediate(resolve));
    intentIsDurable();
    expect(await installed).to.equal(true);
    await link.passes("the newer one is there", () => link.received.length > 1);
    expect(link.received[1]?.base.index).to.equal(250);
  });

  it("S10: keeps its files after a cancelled installation and a discard, because the log may refer to them", async () => {
    link.announce();
    await link.passes("the snapshot is there", () => link.received.length > 0);
    let stops = (): void => undefined;
    const stopped = new Promise<void>((resolve) => (stops = resolve));
    const installed = link.receiver.install(async () => {
      await stopped;
      return false;
    });
    // The core discards like this when a leader announces a newer snapshot and is then deposed.
    link.receiver.discard();
    stops();
    expect(await installed).to.equal(false);
    await link.receiver.stop();
    expect(readdirSync(link.directory)).to.include("checkpoint.incoming");
  });

  it("is throttled less the longer it takes", async () => {
    await link.apply(2_000);
    // The number of resent chunks depends on the machine, so each chunk counts once.
    const numbers = new Set<number>();
    link.onWay = ({ message }) => {
      if (message.kind !== "chunk" || numbers.has(message.number)) return message;
      numbers.add(message.number);
      link.nowMs += 400;
      return message;
    };
    link.announce();
    await link.installs();
    const chunks = numbers.size;
    expect(chunks).to.be.above(60);
    expect(link.cpuThrottle.hurried)
      .to.be.at.least(Math.floor(chunks / 25) - 1)
      .and.below(chunks / 2);
  });

  for (const [sender, receiver] of [
    [true, true],
    [true, false],
    [false, true],
  ] as const) {
    it(`is throttled unless both ends are without clients (sender: ${sender}, receiver: ${receiver})`, async () => {
      link.isQuiet = { sender, receiver };
      link.announce();
      await link.installs();
      expect(link.cpuThrottle.asked === 0).to.equal(sender && receiver);
    });
  }

  it("is throttled again once the sender has clients", async () => {
    link.isQuiet = { sender: true, receiver: true };
    link.onWay = ({ message }) => {
      if (message.kind === "chunk") link.isQuiet.sender = false;
      return message;
    };
    link.announce();
    await link.installs();
    expect(link.cpuThrottle.asked).to.be.above(0);
  });

  it("R23: from an earlier term is dropped if it does not reach the next leader's base", async () => {
    link.onWay = ({ message }) => (message.kind === "ack" ? null : message);
    link.announce();
    await link.passes("chunks arrive", () => link.receiver.receivedBytes > 0);
    const next = { kind: "receive", from: serverId("next"), term: term(TERM + 1) } as const;
    link.receiver.release(link.nowMs);
    link.receiver.begin({ ...next, base: baseAt(200) }, link.nowMs);
    expect(link.receiver.arriving).to.deep.equal({ from: next.from, term: next.term, base: baseAt(200) });
    link.receiver.begin({ ...next, base: baseAt(201) }, link.nowMs);
    expect(link.receiver.arriving).to.equal(null);
  });

  it("R23: is not offered, and leaves nothing on the disk, if no later leader announces one", async () => {
    link.onWay = ({ message }) => {
      if (message.kind === "ack" && message.next === 1) link.receiver.release(link.nowMs);
      return message;
    };
    link.announce();
    await until("it is whole", () => readdirSync(link.directory).includes("checkpoint.incoming"));
    await link.passes("it is gone", () => readdirSync(link.directory).length === 0);
    expect(link.received).to.deep.equal([]);
  });

  it("R23: is not opened by a member that no longer leads", async () => {
    link.announce();
    link.sender.notLeading();
    await link.skip(2_000);
    expect([link.opened, link.announcements]).to.deep.equal([0, []]);
  });

  it("R23: is reported as failed if it is abandoned while it opens, or the core would wait for ever", () => {
    link.announce();
    link.sender.abandon();
    expect(link.reports).to.deep.equal([{ peer: FOLLOWER, ok: false }]);
  });

  it("R35: counts as stalled once its sender has been silent for the idle time", async () => {
    link.onWay = ({ message }) => (message.kind === "chunk" && message.number > 0 ? null : message);
    link.announce();
    await link.passes("a chunk is written", () => link.receiver.receivedBytes > 0);
    expect(link.receiver.isStalled(link.nowMs)).to.equal(false);
    expect(link.receiver.isStalled(link.nowMs + IDLE_MS)).to.equal(true);
  });

  it("stops when its sender is stopped", async () => {
    link.onWay = ({ message }) => (message.kind === "ack" ? null : message);
    link.announce();
    await link.passes("chunks arrive", () => link.receiver.receivedBytes > 0);
    link.sender.stop();
    const { sentBytes } = link.sender;
    await link.passes("the follower asks again", () => (link.kinds().get("fetch") ?? 0) > 3);
    expect(link.sender.sentBytes).to.equal(sentBytes);
    expect(link.reports).to.deep.equal([]);
  });
});
