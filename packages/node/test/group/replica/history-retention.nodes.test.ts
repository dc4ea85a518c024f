import { expect } from "chai";
import { connect } from "@raftkv/client";
import { HistoryRetention } from "../../../dist/group/replica/history-retention.js";
import { codeOf } from "../../support/code-of.js";
import { TestNodes, until } from "../../support/nodes.js";

const KEEP_MS = 1_000;

describe("history that is kept for a time", () => {
  const store = { revision: 1, compactionFloor: 0 };
  let retention: HistoryRetention;
  let nowMs: number;

  beforeEach(() => {
    [store.revision, store.compactionFloor, nowMs] = [1, 0, 5_000];
    retention = new HistoryRetention({ keepMs: KEEP_MS, store: () => store });
  });

  /** Time goes by, a revision every 10 ms; compacts what is due. The floors, each with the revision of that moment. */
  function pass(ms: number): [floor: number, revision: number][] {
    const compacted: [number, number][] = [];
    for (const endMs = nowMs + ms; nowMs < endMs; nowMs += 10) {
      store.revision += 1;
      retention.tick(nowMs);
      const revision = retention.due(nowMs);
      if (revision === null) continue;
      store.compactionFloor = revision;
      compacted.push([revision, store.revision]);
    }
    return compacted;
  }

  it("is compacted every tenth of it, and no revision sooner than that time after the next one", () => {
    const compacted = pass(10 * KEEP_MS);
    expect(compacted).to.have.length(90);
    for (const [floor, revision] of compacted) {
      // A hundred revisions are written in that time.
      expect(revision - floor).to.be.within(100, 110);
    }
  });

  it("is not compacted before a member that started has seen as much of it", () => {
    expect(pass(KEEP_MS)).to.deep.equal([]);
    expect(pass(KEEP_MS / 10)).to.have.length(1);
  });

  it("is compacted once where nothing is written, and not where another leader has done it", () => {
    pass(3 * KEEP_MS);
    const { revision } = store;
    for (let at = 0; at < 300; at += 1, nowMs += 10) retention.tick(nowMs);
    expect(retention.due(nowMs)).to.equal(revision);
    store.compactionFloor = revision;
    expect(retention.due(nowMs)).to.equal(null);
  });

  it("stays where it is to stay, and while there is no store", () => {
    const never = new HistoryRetention({ keepMs: 0, store: () => store });
    const without = new HistoryRetention({ keepMs: KEEP_MS, store: () => null });
    for (const each of [never, without]) {
      for (let at = 0; at < 10; at += 1) each.tick(nowMs + at * KEEP_MS);
      expect(each.due(nowMs + 100 * KEEP_MS)).to.equal(null);
    }
  });

  it("is compacted on every member by whoever leads (S8)", async function () {
    this.timeout(60_000);
    const nodes = await TestNodes.create(3, { historyKeepMs: "300" });
    try {
      await nodes.startAll();
      const client = await connect({ endpoints: nodes.endpoints, timeoutMs: 30_000 });
      for (const leaders of [1, 2]) {
        const { revision: old } = await client.put("key", "old");
        const { revision } = await client.put("key", "new");
        await until("the older revision is compacted", async () =>
          (await codeOf(client.get("key", { revision: old }))) === "COMPACTED" ? true : null,
        );
        expect((await client.get("key", { revision }))?.text(), "at the floor").to.equal("new");
        await until("all have the same contents", async () => {
          const hashes = (await nodes.statuses()).map(({ hash }) => hash);
          return new Set(hashes).size === 1 ? true : null;
        });
        if (leaders === 1) await nodes.stop((await nodes.leader()).name);
      }
      await client.close();
    } finally {
      await nodes.close();
    }
  });
});
