import { rmSync } from "node:fs";
import { expect } from "chai";
import { temporaryDirectory, until } from "@raftkv/kit";
import type { SnapshotBody } from "@raftkv/protocol";
import { Store } from "@raftkv/store";
import { groupId, logIndex, serverId, term } from "raft-ts";
import type { LogBase } from "raft-ts";
import { createLogger } from "../../../dist/log-lines/logger.js";
import { Bandwidth } from "../../../dist/group/snapshot/bandwidth.js";
import { HEALING_TERM, HealingSender } from "../../../dist/group/snapshot/healing-sender.js";
import { SnapshotSender } from "../../../dist/group/snapshot/sender.js";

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

describe("snapshots on their way to several followers (S10, R23)", () => {
  let root: string;
  let store: Store;
  let sender: SnapshotSender;
  let reports: string[];
  /** The indexes of the streams that were closed. */
  let closed: number[];
  /** By the follower, the stream that it was told of. */
  let transfers: Map<string, number>;

  /** Each follower has a stream of its own then: b of index 1, c of 2, d of 3. */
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
      send: (to, { transfer }) => void transfers.set(to, transfer),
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

  function says(peer: string, body: SnapshotBody, { nowMs = 0, about = peer } = {}): void {
    const transfer = transfers.get(about) ?? 0;
    sender.received(serverId(peer), { group: groupId(1), term: TERM, transfer, ...body }, nowMs);
  }
  const covered = (): (number | null)[] => PEERS.map((peer) => sender.coveredFor(serverId(peer)));

  it("end one by one, and the log is kept for each of the others from its own index on", () => {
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

  it("are given up for all that are silent, and not for one between them that is heard", () => {
    says("c", { kind: "ack", next: 0 }, { nowMs: IDLE_MS - 1 });
    sender.tick(IDLE_MS);
    expect(reports).to.deep.equal(["b failed", "d failed"]);
    expect([covered(), closed]).to.deep.equal([
      [null, 2, null],
      [1, 3],
    ]);
  });

  it("do not include one without data, as a witness gets it", () => {
    const [from, to] = [serverId("a"), serverId("witness")];
    sender.announced(
      [{ kind: "installSnapshot", from, to, term: TERM, base: baseAt(1), withData: false }],
      0,
    );
    expect(sender.coveredFor(to)).to.equal(null);
  });

  it("are all closed when the leadership ends", () => {
    sender.stop();
    expect([covered(), closed]).to.deep.equal([
      [null, null, null],
      [1, 2, 3],
    ]);
  });
});

describe("a member that is asked for a snapshot (R26)", () => {
  it("opens one for repeated requests, another for a later index, and none that it lacks", () => {
    const told: string[] = [];
    const healingSender = new HealingSender({
      self: serverId("a"),
      logBase: () => baseAt(1),
      appliedIndex: () => logIndex(6),
      openSnapshot: () => new Promise(() => told.push("opens")),
      send: (_: unknown, { kind }: SnapshotBody) => told.push(kind),
    } as never);
    const answers = [5, 5, 4, 6, 7].map((next) => {
      healingSender.received(
        serverId("b"),
        { kind: "fetch", group: groupId(1), term: HEALING_TERM, transfer: 0, next },
        0,
      );
      return told.splice(0).join();
    });
    expect(answers).to.deep.equal(["opens", "", "", "opens", "done"]);
  });
});
