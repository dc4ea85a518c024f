import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { expect } from "chai";
import { startLinkedCluster } from "../dist/testing.js";
import type { LinkedCluster, TestLink } from "../dist/testing.js";

describe("a link of a test cluster", () => {
  let cluster: LinkedCluster;
  let link: TestLink;
  let app: Client;
  let other: Client;
  const isAnswered = (key: string, timeoutMs: number): Promise<boolean> =>
    app.put(key, "v", { timeoutMs }).then(
      () => true,
      () => false,
    );

  before(async () => {
    cluster = await startLinkedCluster();
    link = await cluster.link();
    app = await connect({ endpoints: [...link.endpoints] });
    other = await connect({ endpoints: [...(await cluster.link()).endpoints] });
  });
  beforeEach(async () => {
    link.heal();
    await app.put("warm", "up");
  });
  after(async () => {
    link.heal();
    await Promise.all([app.close(), other.close()]);
    await cluster.close();
  });

  it("loses replies, but delivers the request", async () => {
    link.loseReplies();
    expect(await isAnswered("lost", 300)).to.equal(false);
    await until("the write is applied", async () => (await other.get("lost")) !== null);
  });

  it("lets no client round a cut, even for a new leader, and drops what it has held", async () => {
    link.cut();
    const answered = isAnswered("cut", 4_000);
    await cluster.restart(await cluster.leader());
    await other.put("other", "v");
    expect(await answered).to.equal(false);
    link.heal();
    expect(await app.get("cut")).to.equal(null);
  });

  it("tells its clients no address of a node", async () => {
    const told = JSON.stringify(await app.members.list());
    for (const endpoint of cluster.endpoints) expect(told).not.to.include(`"${endpoint}"`);
  });

  it("ends a delay when it heals", async () => {
    link.delay(3_600_000);
    expect(await isAnswered("late", 200)).to.equal(false);
    link.heal();
    expect(await app.get("late")).not.to.equal(null);
  });

  it("delays replies, and rejects a delay that is no time", async () => {
    link.delay(1_000);
    expect(await isAnswered("slow", 200)).to.equal(false);
    expect(() => link.delay(Number.NaN)).to.throw(RangeError);
  });
});
