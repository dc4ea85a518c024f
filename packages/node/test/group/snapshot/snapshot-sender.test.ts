import { rmSync } from "node:fs";
import { expect } from "chai";
import { temporaryDirectory, until } from "@raftkv/kit";
import type { SnapshotBody } from "@raftkv/protocol";
import { Store } from "@raftkv/store";
import { logIndex, serverId, term } from "raft-ts";
import type { LogBase } from "raft-ts";
import { createLogger } from "../../../dist/log-lines/logger.js";
import { Bandwidth } from "../../../dist/group/snapshot/bandwidth.js";
import { HealingSender } from "../../../dist/group/snapshot/healing-sender.js";
import { SnapshotSender } from "../../../dist/group/snapshot/sender.js";
import { HEALING_TERM, toWire } from "../../../dist/group/snapshot/wire.js";

const TERM = term(7);
const IDLE_MS = 10_000;
const PEERS = ["b", "c", "d"];
const CONFIGURATION = {
  lease: null,
  voters: [],
  outgoing: [],
  learners: [],
  witnesses: [],
  autoLeave: false,
};

const baseAt = (index: number): LogBase => ({
  index: logIndex(index),
  term: term(1),
  configuration: CONFIGURATION,
});

describe("SnapshotSender with several followers (S10, R23)", () => {
  let root: string;
  let store: Store;
  let sender: SnapshotSender;
  let reports: string[];
  /** The indexes of the streams that were closed. */
  let closed: number[];
  /** The id of each follower's stream. */
  let transfers: Map<string, number>;

  /** Opens a stream for each follower. The snapshots have index 1 for b, 2 for c and 3 for d. */
  beforeEach(async () => {
    root = temporaryDirectory();
    store = await Store.open(root);
    store.attachGroup({ smallState: () => new Map() });
    [reports, closed, transfers] = [[], [], new Map<string, number>()];
    sender = new SnapshotSender({
      bandwidth: new Bandwidth(1e12),
      isQuiet: () => false,
      idleMs: IDLE_MS,
      openSnapshot: async () => {
        const reader = await store.openSnapshot();
        const close = reader.close.bind(reader);
        reader.close = () => {
          closed.push(reader.position.index);
          return close();
        };
        return reader;
      },
      baseAt,
      announce: () => undefined,
      send: (to, message) => void transfers.set(to, toWire(message).transfer),
      reported: (peer, ok) => void reports.push(`${peer} ${ok ? "done" : "failed"}`),
      logger: createLogger("silent", "n1", () => ({ group: 1, term: 1 })),
    });
    const announcement = {
      kind: "installSnapshot",
      from: serverId("a"),
      term: TERM,
      withData: true,
    } as const;
    sender.announced(
      PEERS.map((peer) => ({ ...announcement, to: serverId(peer), base: baseAt(1) })),
      0,
    );
    for (const peer of PEERS) {
      const batch = store.beginBatch();
      batch.beginEntry(store.applied.index + 1, 1);
      batch.put(Buffer.from(peer), Buffer.from("v"));
      await store.applyMutationsRaft(batch);
      says(peer, { kind: "fetch", next: 0 });
      await until(`${peer} has a stream`, () => transfers.get(peer) ?? null);
    }
  });
  afterEach(async () => {
    sender.stop();
    await store.close();
    rmSync(root, { recursive: true, force: true });
  });

  /** Delivers a message from `peer`, with the stream id of the follower `about`. */
  function says(peer: string, body: SnapshotBody, { nowMs = 0, about = peer } = {}): void {
    const transfer = transfers.get(about) ?? 0;
    sender.received(serverId(peer), { term: TERM, transfer, ...body }, nowMs);
  }
  const covered = (): (number | null)[] => PEERS.map((peer) => sender.coveredFor(serverId(peer)));

  it("ends only the stream that is done, and still reports the indexes of the others", () => {
    expect(covered()).to.deep.equal([1, 2, 3]);
    says("c", { kind: "done" }, { about: "b" });
    expect(reports, "of another one's stream").to.deep.equal([]);
    says("c", { kind: "done" });
    expect([covered(), closed]).to.deep.equal([[1, null, 3], [2]]);
    says("b", { kind: "done" });
    expect([covered(), closed]).to.deep.equal([
      [null, null, 3],
      [2, 1],
    ]);
    expect(reports).to.deep.equal(["c done", "b done"]);
  });

  it("gives up on the silent followers, and keeps the one that answers", () => {
    says("c", { kind: "ack", next: 0 }, { nowMs: IDLE_MS - 1 });
    sender.tick(IDLE_MS);
    expect(reports).to.deep.equal(["b failed", "d failed"]);
    expect([covered(), closed]).to.deep.equal([
      [null, 2, null],
      [1, 3],
    ]);
  });

  it("ignores a witness's snapshot, which has no data", () => {
    const [from, to] = [serverId("a"), serverId("witness")];
    sender.announced(
      [{ kind: "installSnapshot", from, to, term: TERM, base: baseAt(1), withData: false }],
      0,
    );
    expect(sender.coveredFor(to)).to.equal(null);
  });

  it("closes every stream when it stops", () => {
    sender.stop();
    expect([covered(), closed]).to.deep.equal([
      [null, null, null],
      [1, 2, 3],
    ]);
  });
});

describe("HealingSender (R26)", () => {
  it("reuses a snapshot unless a later index is requested, and declines an index that it lacks", () => {
    const told: string[] = [];
    const healingSender = new HealingSender({
      self: serverId("a"),
      logBase: () => baseAt(1),
      appliedIndex: () => logIndex(6),
      openSnapshot: () => new Promise(() => told.push("opens")),
      send: (_: unknown, { kind }: SnapshotBody) => told.push(kind),
    } as never);
    const answers = [5, 5, 4, 6, 7].map((index) => {
      healingSender.received(
        serverId("b"),
        { kind: "healRequest", term: HEALING_TERM, leastIndex: logIndex(index) },
        0,
      );
      return told.splice(0).join();
    });
    expect(answers).to.deep.equal(["opens", "", "", "opens", "declined"]);
  });
});
