import { until } from "@raftkv/kit";
import type { Random } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";

/** Appends unique numbers to the value of the key "list" by compare-and-set, each request through a random node. */
class ListAppender {
  readonly acknowledged = ["start"];
  /** The items whose write may or may not have taken effect. */
  readonly unknown: string[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #random: Random;
  #lastItem = 0;
  #isStopped = false;

  constructor(cluster: SimulatedCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
  }

  async appendUntilStopped(): Promise<void> {
    for (;;) {
      await this.#tryAppend();
      if (this.#isStopped) return;
      await pause(this.#random.between(1, 80));
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #tryAppend(): Promise<void> {
    const acknowledgedBeforeRead = this.acknowledged.at(-1);
    const read = await this.#ask("GET /kv/list?prefix");
    if (read.status !== 200) return;
    const [{ modRevision, value }] = JSON.parse(read.text).entries;
    expect(value.split(" "), "a read is linearizable").to.include(acknowledgedBeforeRead);

    this.#lastItem += 1;
    const item = String(this.#lastItem);
    const { status } = await this.#ask(
      "PUT /kv/list",
      { "if-match": `"${modRevision}"` },
      `${value} ${item}`,
    );
    if (status === 200) this.acknowledged.push(item);
    else if (status === 504) this.unknown.push(item);
    else expect(status).to.be.oneOf([412, 503]);
  }

  /** A broken connection leaves the outcome unknown, so it counts as 504. */
  #ask(line: string, headers = {}, body = "") {
    const name = this.#random.pick(this.#cluster.names);
    return this.#cluster.request(name, line, headers, body).catch(() => ({ status: 504, text: "" }));
  }
}

/** Lets the leader hear nothing from the others for a random time, and then kills and restarts it. */
async function crashLeader(cluster: SimulatedCluster, random: Random): Promise<void> {
  const { name } = await cluster.leader();
  const mends = cluster.names.filter((other) => other !== name).map((other) => cluster.cut(other, name));
  await pause(random.pick([0, 100, 1_500]));
  cluster.kill(name);
  for (const mend of mends) mend();
  await pause(700);
  cluster.launch(name);
  await until("it runs", () => cluster.running.includes(name));
}

describe("/kv under faults", () => {
  it("applies each acknowledged If-Match update exactly once, and no refused one (C1, C10) @long", () =>
    simulate({ settings: { requestTimeoutMs: 1_000 } }, async (cluster) => {
      const random = cluster.world.random.fork();
      const client = await cluster.connect({ timeoutMs: 30_000 });
      await client.put("list", "start");
      const appender = new ListAppender(cluster, random);
      const { acknowledged, unknown } = appender;
      async function crashFourLeaders(): Promise<void> {
        for (let round = 0; round < 4; round += 1) {
          const goal = acknowledged.length + 5;
          await until("updates succeed", () => acknowledged.length >= goal);
          await crashLeader(cluster, random);
        }
        appender.stop();
      }
      const writers = Array.from({ length: 3 }, () => appender.appendUntilStopped());
      await Promise.all([...writers, crashFourLeaders()]);

      const items = (await client.get("list"))?.text().split(" ");
      expect(items?.filter((item) => !unknown.includes(item))).to.have.members(acknowledged);
    }));

  it("answers 504 for an unknown outcome and 503 for no effect, and lets a read await an election", () =>
    simulate({}, async (cluster, { name }) => {
      await cluster.request(name, "PUT /kv/key", {}, "old");
      for (const other of cluster.names) if (other !== name) cluster.kill(other);
      const unknown = await cluster.request(name, "PUT /kv/other");
      expect([unknown.status, JSON.parse(unknown.text).code]).to.deep.equal([504, "OUTCOME_UNKNOWN"]);
      for (const line of ["PUT /kv/key", "GET /kv/key"])
        expect(await cluster.request(name, line)).to.include({ status: 503 });
      const read = cluster.request(name, "GET /kv/key");
      await pause(300);
      await cluster.start(...cluster.names.filter((other) => other !== name));
      expect(await read).to.deep.equal({ status: 200, text: "old" });
    }));
});
