import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { findingLine, findingsOf } from "../../../dist/service/findings.js";

const ONE_WAY_MS = 40;

/** Moves n3 far away from the others and the clients, and restarts the members that get a priority. */
async function arrange(
  cluster: SimulatedCluster,
  priorities: Record<string, number>,
  oneWayMs = ONE_WAY_MS,
): Promise<void> {
  const far = cluster.machine("n3");
  for (const near of [cluster.machine("n1"), cluster.machine("n2"), cluster.driver.machine])
    for (const link of [
      { from: near, to: far },
      { from: far, to: near },
    ])
      cluster.world.network.impair({ ...link, lane: null, delayMs: oneWayMs });
  for (const [name, leaderPriority] of Object.entries(priorities)) {
    await cluster.stop(name);
    cluster.configure(name, { leaderPriority });
    await cluster.start(name);
  }
}

/** Writes and reads until the returned function is called. That function rejects if a call has failed. */
async function load(cluster: SimulatedCluster, pauseMs = 100): Promise<() => Promise<void>> {
  const client = await cluster.connect();
  const over = new AbortController();
  const work = (async () => {
    for (let round = 0; !over.signal.aborted; round += 1) {
      await client.put("a", String(round));
      await client.get("a");
      await pause(pauseMs);
    }
  })();
  work.catch(() => undefined);
  return () => (over.abort(), work);
}

const leads = (cluster: SimulatedCluster, ...names: string[]) =>
  until(`${names.join(" or ")} leads`, async () => names.includes((await cluster.leader()).name), {
    limitMs: 15_000,
  });

async function transfer(cluster: SimulatedCluster, to: string): Promise<void> {
  const client = await cluster.connect();
  await client.members.transferLeadership({ to });
  await client.close();
}

describe("--leader-priority (R36)", () => {
  it("has a near member lead within 15 s after any restart, and no call fails", () =>
    simulate({}, async (cluster) => {
      await arrange(cluster, { n3: 0 });
      const finish = await load(cluster);
      const { random } = cluster.world;
      for (let round = 0; round < 8; round += 1) {
        const name = random.chance(0.7) ? (await cluster.leader()).name : random.pick(cluster.names);
        if (round % 2 === 0) cluster.kill(name);
        else await cluster.stop(name);
        await pause(random.pick([0, 1_000]));
        cluster.launch(name);
        await leads(cluster, "n1", "n2");
        const { term } = await cluster.start();
        await pause(4_000);
        expect((await cluster.leader()).term, "nothing flaps").to.equal(term);
      }
      await finish();
    }));

  it("hands back to the one preferred member after each planned restart", () =>
    simulate({ settings: { electionTimeoutMs: 3_000 } }, async (cluster) => {
      await arrange(cluster, { n3: 0, n1: 10 }, 300);
      await leads(cluster, "n1");
      const finish = await load(cluster);
      for (let round = 0; round < 5; round += 1) {
        await pause(2_000);
        await cluster.stop("n1");
        cluster.launch("n1");
        expect((await cluster.leader()).name).to.equal("n2");
        await leads(cluster, "n1");
      }
      await finish();
    }));

  it("prefers the higher priority in a planned stop, even if another voter has more of the log", () =>
    simulate({}, async (cluster) => {
      await arrange(cluster, { n2: 0, n1: 10 });
      await leads(cluster, "n1");
      const finish = await load(cluster, 1);
      await pause(2_000);
      const { term } = await cluster.leader();
      await cluster.stop("n1");
      expect(await cluster.leader()).to.include({ name: "n3", term: term + 1 });
      await finish();
    }));

  it("keeps the far member from leading in a brisk rolling restart", () =>
    simulate({}, async (cluster) => {
      await arrange(cluster, { n3: 0 });
      await leads(cluster, "n1", "n2");
      for (let round = 0; round < 4; round += 1) {
        await pause(300);
        const { name } = await cluster.leader();
        await cluster.stop(name);
        expect((await cluster.start(name)).name).not.to.equal("n3");
      }
    }));

  it("bounds the elections while the preferred member keeps crashing", () =>
    simulate({}, async (cluster) => {
      await arrange(cluster, { n3: 0, n1: 10 });
      await leads(cluster, "n1");
      const finish = await load(cluster, 500);
      const terms = [];
      for (let crash = 0; crash < 16; crash += 1) {
        cluster.kill("n1");
        // A real process needs this long to load and open its store. One that is back at once wins the election itself.
        await pause(600);
        cluster.launch("n1");
        await pause(9_400);
        terms.push((await cluster.leader()).term);
      }
      await finish();
      expect((terms[15] ?? 0) - (terms[0] ?? 0), terms.join()).to.be.at.most(20);
      expect(terms[15], terms.join()).to.equal(terms[9]);
      await until("it leads once it stays up", async () => (await cluster.leader()).name === "n1", {
        limitMs: 30_000,
        everyMs: 500,
      });
    }));

  for (const [what, priorities] of Object.entries({ "priority 0": { n3: 0 }, "equal priorities": {} }))
    for (const [how, limitMs] of [
      ["kill", 400],
      ["power loss", 1_000],
    ] as const)
      it(`elects the only member that can win within ${limitMs} ms of a ${how}, with ${what}`, () =>
        simulate({}, async (cluster) => {
          await arrange(cluster, priorities, 0);
          await transfer(cluster, "n1");
          const client = await cluster.connect({ endpoints: [cluster.endpoint("n1")] });
          cluster.cut("n1", "n2", "bulk");
          await client.put("only on n1 and n3", "");
          const beganMs = cluster.world.nowMs;
          if (how === "kill") cluster.kill("n1");
          else cluster.machine("n1").losePower();
          expect((await cluster.leader()).name).to.equal("n3");
          expect(cluster.world.nowMs - beganMs).to.be.below(limitMs);
        }));

  it("elects a leader as quickly if the killed leader's last entries arrive after its heartbeats' connection has closed (R4)", () =>
    simulate({}, async (cluster) => {
      await transfer(cluster, "n1");
      const client = await cluster.connect({ endpoints: [cluster.endpoint("n1")] });
      await client.put("on all", "");
      cluster.cut("n1", "n2", "bulk");
      const [from, to] = [cluster.machine("n1"), cluster.machine("n3")];
      cluster.world.network.impair({ from, to, lane: "bulk", delayMs: 10 });
      const put = client.put("on its way to n3", "").catch(() => undefined);
      await pause(5);
      const beganMs = cluster.world.nowMs;
      cluster.kill("n1");
      await cluster.leader();
      expect(cluster.world.nowMs - beganMs).to.be.below(400);
      await client.close();
      await put;
    }));

  it("does not hand over to a member that lacks entries, and fails no HTTP write when it does", () =>
    simulate({}, async (cluster) => {
      await arrange(cluster, { n3: 0 });
      await pause(5_000);
      await transfer(cluster, "n3");
      const ends = ["n1", "n2"].map((name) => cluster.cut("n3", name, "bulk"));
      const client = await cluster.connect();
      const put = client.put("a", "1", { timeoutMs: 60_000 });
      const { term } = await cluster.leader();
      await pause(2_900);
      expect(await cluster.leader()).to.include({ name: "n3", term });
      for (const end of ends) end();
      await put;
      const body = JSON.stringify({ key: "YQ==", value: "Yg==" });
      const headers = { "content-length": String(body.length) };
      await Promise.all(
        ["n1", "n2", "n3", "n3", "n3"].map(async (name) => {
          while ((await cluster.status(name)).term === term) {
            const { status, text } = await cluster.request(name, "POST /v3/kv/put", headers, body);
            expect(status, text).to.equal(200);
          }
        }),
      );
    }));

  it("is recommended if a far member leads without it, which then keeps leading", () =>
    simulate({}, async (cluster) => {
      const findings = async () =>
        findingsOf(await cluster.statuses(), { nowMs: 0 })
          .map(findingLine)
          .join();
      await arrange(cluster, {});
      await transfer(cluster, "n3");
      await pause(15_000);
      expect(await findings()).to.match(
        /^n3 leads, but is busy or far away: it needs 8\d ms .* --to n[12].*--leader-priority/,
      );
      await transfer(cluster, "n1");
      await cluster.settled();
      expect(await findings()).to.equal("");
    }));
});
