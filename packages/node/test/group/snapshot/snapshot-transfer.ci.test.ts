// The leader announces a snapshot, and the follower asks for it with a `fetch`, which it repeats after silence. The
// leader sends a `begin` and numbered `chunk`s, which the follower answers with `ack`s. `receiver.release` says that
// the Raft core no longer awaits the snapshot. Unlike `discard`, it lets one that is arriving go on.
//
// A `SnapshotLink` joins a real sender, whose store has 200 entries, to a real receiver. Its `announce()` starts a
// transfer with the base 100, and `finishAndCompare()` completes it and checks the installed store.
import { readdirSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import type { SnapshotMessage } from "@raftkv/protocol/peer";
import { installSnapshot } from "@raftkv/store";
import { serverId, term } from "raft-ts";
import { fromWire } from "../../../dist/group/snapshot/wire.js";
import {
  FOLLOWER,
  IDLE_MS,
  LEADER,
  NEVER_IDLE_MS,
  SnapshotLink,
  TERM,
  VALUE,
  baseAt,
} from "../../support/snapshot-link.js";

describe("a transfer from SnapshotSender to SnapshotReceiver (S10, R23)", () => {
  it("ends with the snapshot installed, the core informed and the leader's stream closed", async () => {
    const link = await SnapshotLink.open();
    link.announce();
    expect(link.sender.coveredFor(FOLLOWER)).to.equal(100);
    await link.finishAndCompare();
    expect(link.received).to.deep.equal([{ from: LEADER, term: TERM, base: baseAt(200) }]);
    await link.tickUntil("it is reported", () => link.reports.length > 0);
    expect(link.reports).to.deep.equal([{ peer: FOLLOWER, ok: true }]);
    expect(link.sender.coveredFor(FOLLOWER)).to.equal(null);
    expect(link.sender.sent).to.equal(1);
    expect(link.receiver.received).to.equal(1);
    // A repeated fetch can make the stream begin twice, so each chunk is counted once.
    const chunks = link.delivered.filter((message) => message.kind === "chunk");
    const sizeByNumber = new Map(chunks.map(({ number, bytes }) => [number, bytes.length]));
    const bytes = [...sizeByNumber.values()].reduce((sum, size) => sum + size, 0);
    expect(link.receiver.receivedBytes)
      .to.equal(bytes)
      .and.to.be.above(200 * VALUE.length);
    expect(link.sender.sentBytes).to.be.at.least(bytes);
    expect(sizeByNumber.size).to.be.above(5);
  });

  it("resumes the same stream at the first lost chunk after a cut connection", async () => {
    const link = await SnapshotLink.open();
    const timesSent = new Map<string, number>();
    link.dropIf((message) => {
      if (message.kind !== "chunk" && message.kind !== "fetch") return false;
      const name = message.kind === "chunk" ? `chunk ${message.number}` : `fetch ${message.next}`;
      const attempt = (timesSent.get(name) ?? 0) + 1;
      timesSent.set(name, attempt);
      // Only one request for a new stream arrives. Another could cross the `begin`, which would then be sent twice.
      const asksForNewStream = message.kind === "fetch" && message.transfer === 0;
      return asksForNewStream ? attempt !== 3 : attempt <= 2;
    });
    link.announce();
    await link.tickUntil("it is begun", () => link.countOf("begin") > 0);
    await link.writeOnLeader(50);
    await link.finishAndCompare();
    expect(link.streamsOpened, "streams").to.equal(1);
    expect(link.countOf("begin")).to.equal(1);
    // The snapshot excludes the entries applied during the transfer.
    expect(link.received[0]?.base.index).to.equal(link.store.applied.index - 50);
  });

  it("is thrown away when a chunk is damaged, and fetched again from the start", async () => {
    const link = await SnapshotLink.open();
    let damaged = 0;
    link.onWay = ({ message }) => {
      if (message.kind !== "chunk" || message.number !== 3 || damaged > 0) return message;
      damaged += 1;
      const bytes = Buffer.from(message.bytes);
      bytes[bytes.length - 1] = (bytes.at(-1) ?? 0) ^ 1;
      return { ...message, bytes };
    };
    link.announce();
    await link.finishAndCompare();
    expect(damaged).to.equal(1);
    expect(link.streamsOpened, "streams").to.equal(2);
  });

  it("W12: deletes its partial snapshot when the disk has no room for the rest, and retries later", async () => {
    const link = await SnapshotLink.open();
    let wasRefusedSpace = false;
    const refuseSpace = (): boolean => {
      wasRefusedSpace = true;
      return false;
    };
    link.onWay = ({ message }) => {
      if (message.kind === "chunk" && message.number === 2) link.hasSpace = refuseSpace;
      return message;
    };
    link.announce();
    await until("it is gone", () => wasRefusedSpace && readdirSync(link.directory).length === 0);

    link.hasSpace = () => true;
    link.deliverAll();
    const before = link.countOf("fetch");
    // The receiver waits a minute before it tries again, so it must not have fetched after half of that.
    await link.advanceMs(30_250);
    expect(link.countOf("fetch"), "each try fills what room there is").to.equal(before);
    await link.advanceMs(29_000);
    await link.finishAndCompare();
  });

  it("W12: deletes a partial snapshot that has filled the disk, even if no further chunk arrives", async () => {
    const link = await SnapshotLink.open();
    link.dropIf((message) => message.kind === "chunk" && message.number >= 2);
    link.announce();
    await until("a part is stored", () => link.countOf("ack") >= 2);
    link.hasSpace = () => false;
    await link.advanceMs(1_000);
    await until("it is gone", () => readdirSync(link.directory).length === 0);
    expect(link.receiver.lacksSpace).to.equal(true);
  });

  for (const error of [
    Object.assign(new Error("ENOSPC: no space left on device, write"), { code: "ENOSPC" }),
    new Error("IO error: /data/groups/1/store-2/000008.log: No space left on device"),
  ]) {
    it(`W12: lacks room, and does not fill the disk again at once, after "${error.message}"`, async () => {
      const link = await SnapshotLink.open();
      let hasFailed = false;
      // This is called in the step that writes a chunk, so its error stands for that of the write.
      link.hasSpace = (bytes) => {
        if (bytes === 0 || link.countOf("ack") < 2 || hasFailed) return true;
        hasFailed = true;
        throw error;
      };
      link.announce();
      await until("it is gone", () => hasFailed && readdirSync(link.directory).length === 0);
      const before = link.countOf("fetch");
      await link.advanceMs(30_000);
      expect(link.countOf("fetch")).to.equal(before);
      expect(link.receiver.lacksSpace).to.equal(true);
      await link.advanceMs(29_000);
      await link.finishAndCompare();
    });
  }

  it("W12: reserves space for each chunk, since it could fill the disk between two checks", async () => {
    const link = await SnapshotLink.open();
    let bytes = 0;
    link.hasSpace = (more) => {
      bytes += more;
      return true;
    };
    link.announce();
    await link.finishAndCompare();
    expect(bytes).to.equal(link.receiver.receivedBytes);
  });

  it("does not resend chunks at every repeated fetch on a slow link", async () => {
    const link = await SnapshotLink.open();
    await link.writeOnLeader(400);
    // Chunks queue up on the link, which delivers one each second.
    const queued: SnapshotMessage[] = [];
    const sentNumbers: number[] = [];
    link.onWay = ({ message }) => {
      if (message.kind !== "chunk") return message;
      queued.push(message);
      sentNumbers.push(message.number);
      return null;
    };
    let nextDeliveryMs = 0;
    const deliverIfDue = (): void => {
      if (link.nowMs < nextDeliveryMs) return;
      const chunk = queued.shift();
      if (chunk === undefined) return;
      nextDeliveryMs = link.nowMs + 1_000;
      link.receiver.message(LEADER, fromWire(chunk), link.nowMs);
    };
    link.announce();
    await link.tickUntil("the snapshot is there", () => {
      deliverIfDue();
      return link.received.length > 0;
    });
    const distinct = new Set(sentNumbers).size;
    expect(distinct, "more than the leader has out at one time").to.be.above(16);
    // Some chunks are resent until the sender has learned how long one takes.
    expect(sentNumbers.length - distinct, "sent again").to.be.below(60);
  });

  it("takes no chunk of another leader, term or transfer (R23)", async () => {
    const link = await SnapshotLink.open();
    const chunks: SnapshotMessage[] = [];
    link.onWay = ({ message }) => {
      if (message.kind !== "chunk") return message;
      chunks.push(message);
      return null;
    };
    link.announce();
    await link.tickUntil("chunks are sent", () => chunks.length >= 8);
    // On a busy machine, a repeated fetch may already have caused a second `begin`.
    const begun = link.countOf("begin");
    // If the receiver accepted any of these chunks, the stream would be damaged and would start over.
    const first = { ...(chunks[0] as SnapshotMessage & { kind: "chunk" }), bytes: Buffer.from("another's") };
    link.receiver.message(serverId("another"), first, link.nowMs);
    link.receiver.message(LEADER, { ...first, term: term(TERM + 1) }, link.nowMs);
    link.receiver.message(LEADER, { ...first, term: term(TERM - 1) }, link.nowMs);
    link.receiver.message(LEADER, { ...first, transfer: first.transfer + 1 }, link.nowMs);
    link.coreExpectsLeader = false;
    link.receiver.message(LEADER, first, link.nowMs);
    link.coreExpectsLeader = true;
    link.deliverAll();
    await link.finishAndCompare();
    expect(link.countOf("begin"), "streams").to.equal(begun);
  });

  it("is announced again to a silent follower, and then given up", async () => {
    const link = await SnapshotLink.open();
    link.onWay = ({ to, message }) => (to === LEADER && message.kind !== "fetch" ? null : message);
    link.announce();
    await link.tickUntil("chunks arrive", () => link.receiver.receivedBytes > 0);
    link.setSenderIdleMs(IDLE_MS);
    link.dropIf(() => true);
    await link.tickUntil("it is announced again", () => link.announcements.length > 2);
    expect(link.reports).to.deep.equal([]);
    await link.tickUntil("it is given up", () => link.reports.length > 0);
    expect(link.reports).to.deep.equal([{ peer: FOLLOWER, ok: false }]);
    // After a new announcement the transfer succeeds, however slow the follower's disk is.
    link.setSenderIdleMs(NEVER_IDLE_MS);
    link.deliverAll();
    link.announce();
    await link.finishAndCompare();
  });

  it("starts over when the follower has restarted", async () => {
    const link = await SnapshotLink.open();
    // A repeated fetch rewinds the stream, and the sender may then rightly reuse it as one that has not begun.
    link.dropIf(
      (sent) => sent.transfer > 0 && (sent.kind === "fetch" || (sent.kind === "chunk" && sent.number > 2)),
    );
    link.announce();
    await link.tickUntil("some of it is there", () => link.receiver.receivedBytes > 0);
    await link.receiver.stop();
    link.receiver = link.newReceiver();
    link.deliverAll();
    await link.tickUntil("the leader asks whether it still wants it", () => link.announcements.length > 0);
    link.receiver.begin({ kind: "receive", from: LEADER, term: TERM, base: baseAt(100) }, link.nowMs);
    await link.finishAndCompare();
    expect(link.streamsOpened, "streams").to.equal(2);
  });

  it("leaves nothing on the disk when the core discards it, in the middle or when it is whole", async () => {
    const link = await SnapshotLink.open();
    link.announce();
    await link.tickUntil("the snapshot is there", () => link.received.length > 0);
    expect(readdirSync(link.directory)).to.include("checkpoint.incoming");
    link.receiver.discard();
    link.announce();
    const secondTransfer = link.dropChunksAfter(3);
    await link.tickUntil("some of it is there again", () => secondTransfer.chunksSent > 3);
    link.receiver.discard();
    await link.receiver.stop();
    expect(readdirSync(link.directory)).to.deep.equal([]);
  });

  it("is not reported, and leaves no files, if the receiver stops during the final sync", async () => {
    const link = await SnapshotLink.open();
    const chunks = await link.chunksInSnapshot();
    let isStopped = false;
    link.onWay = ({ message }) => {
      // The receiver sends the last acknowledgement just before it finishes the files.
      if (message.kind === "ack" && message.next === chunks) {
        isStopped = true;
        void link.receiver.stop();
      }
      return message;
    };
    link.announce();
    await link.tickUntil("the last chunk is acknowledged", () => isStopped);
    await link.receiver.stop();
    expect([link.received, readdirSync(link.directory)]).to.deep.equal([[], []]);
  });

  it("is not asked for again while the core expects nothing of that leader (R23)", async () => {
    const link = await SnapshotLink.open();
    let fetches = 0;
    link.onWay = ({ message }) => {
      if (message.kind === "fetch") fetches += 1;
      return null;
    };
    link.announce();
    link.coreExpectsLeader = false;
    await link.advanceMs(2_000);
    expect(fetches).to.equal(1);
    link.coreExpectsLeader = true;
    await link.advanceMs(250);
    expect(fetches).to.equal(2);
  });

  it("S10: finishes its installation before a newer snapshot is received", async () => {
    const link = await SnapshotLink.open();
    link.announce();
    await link.tickUntil("the snapshot is there", () => link.received.length > 0);
    let intentIsDurable = (): void => undefined;
    const durable = new Promise<void>((resolve) => (intentIsDurable = resolve));
    const installed = link.receiver.install(async () => {
      await durable;
      await installSnapshot(link.directory);
      return true;
    });
    // While the log is still syncing the first snapshot's base, the leader announces a newer snapshot.
    await link.writeOnLeader(50);
    link.announce(baseAt(201));
    // A repeated fetch can repeat a `begin`, so the newer stream is recognized by its index.
    const isNewer = (message: SnapshotMessage): boolean =>
      message.kind === "begin" && message.base.index > 201;
    await link.tickUntil("the newer one is begun", () => link.delivered.some(isNewer));
    for (let turn = 0; turn < 100; turn += 1) await nextTurn();
    intentIsDurable();
    expect(await installed).to.equal(true);
    await link.tickUntil("the newer one is there", () => link.received.length > 1);
    expect(link.received[1]?.base.index).to.equal(250);
  });

  it("S10: keeps its files after a cancelled installation and a discard, because the log may refer to them", async () => {
    const link = await SnapshotLink.open();
    link.announce();
    await link.tickUntil("the snapshot is there", () => link.received.length > 0);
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

  it("R23: from an earlier term is dropped if it does not reach the next leader's base", async () => {
    const link = await SnapshotLink.open();
    link.dropIf((message) => message.kind === "ack");
    link.announce();
    await link.tickUntil("chunks arrive", () => link.receiver.receivedBytes > 0);
    const next = { kind: "receive", from: serverId("next"), term: term(TERM + 1) } as const;
    link.receiver.release(link.nowMs);
    link.receiver.begin({ ...next, base: baseAt(200) }, link.nowMs);
    expect(link.receiver.arriving).to.deep.equal({ from: next.from, term: next.term, base: baseAt(200) });
    link.receiver.begin({ ...next, base: baseAt(201) }, link.nowMs);
    expect(link.receiver.arriving).to.equal(null);
  });

  it("R23: is not offered, and leaves nothing on the disk, if no later leader announces one", async () => {
    const link = await SnapshotLink.open();
    link.onWay = ({ message }) => {
      if (message.kind === "ack" && message.next === 1) link.receiver.release(link.nowMs);
      return message;
    };
    link.announce();
    await until("it is whole", () => readdirSync(link.directory).includes("checkpoint.incoming"));
    await link.tickUntil("it is gone", () => readdirSync(link.directory).length === 0);
    expect(link.received).to.deep.equal([]);
  });

  it("R23: is not opened by a member that no longer leads", async () => {
    const link = await SnapshotLink.open();
    link.announce();
    link.sender.notLeading();
    await link.advanceMs(2_000);
    expect([link.streamsOpened, link.announcements]).to.deep.equal([0, []]);
  });

  it("R23: is reported as failed if it is abandoned while it opens, or the core would wait for ever", async () => {
    const link = await SnapshotLink.open();
    link.announce();
    link.sender.abandon();
    expect(link.reports).to.deep.equal([{ peer: FOLLOWER, ok: false }]);
  });

  it("R35: counts as stalled once its sender has been silent for the idle time", async () => {
    const link = await SnapshotLink.open();
    link.dropIf((message) => message.kind === "chunk" && message.number > 0);
    link.announce();
    await link.tickUntil("a chunk is written", () => link.receiver.receivedBytes > 0);
    expect(link.receiver.isStalled(link.nowMs)).to.equal(false);
    expect(link.receiver.isStalled(link.nowMs + IDLE_MS)).to.equal(true);
  });

  it("stops when its sender is stopped", async () => {
    const link = await SnapshotLink.open();
    link.dropIf((message) => message.kind === "ack");
    link.announce();
    await link.tickUntil("chunks arrive", () => link.receiver.receivedBytes > 0);
    link.sender.stop();
    const { sentBytes } = link.sender;
    await link.tickUntil("the follower asks again", () => link.countOf("fetch") > 3);
    expect(link.sender.sentBytes).to.equal(sentBytes);
    expect(link.reports).to.deep.equal([]);
  });
});
