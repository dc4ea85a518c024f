// Members die and return at every stage of a start, while clients write and read. All times are virtual.
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";

const SOON = { everyMs: 1 };
const statusOf = (cluster: SimulatedCluster, name: string) => cluster.status(name).catch(() => null);

type Stage = (cluster: SimulatedCluster, name: string) => Promise<boolean>;
const STAGES: Readonly<Record<string, Stage>> = {
  "is launched": async () => true,
  listens: async (cluster, name) => cluster.running.includes(name),
  "has opened its store": async (cluster, name) => ((await statusOf(cluster, name))?.lastIndex ?? 0) > 0,
  "has asked or follows": async (cluster, name) => {
    const status = await statusOf(cluster, name);
    return status !== null && (status.role === "preCandidate" || status.leader !== null);
  },
  "knows a leader": async (cluster, name) => ((await statusOf(cluster, name))?.leader ?? null) !== null,
  "is ready": async (cluster, name) => (await cluster.page(name, "/ready").catch(() => null))?.status === 200,
};

async function launchUntil(cluster: SimulatedCluster, name: string, stage: string): Promise<void> {
  cluster.launch(name);
  await until(`${name} ${stage}`, () => (STAGES[stage] as Stage)(cluster, name), SOON);
}

/** Plays `act` beside a writer, and a reader at each member that must see the last acknowledged write. */
async function underLoad(
  cluster: SimulatedCluster,
  hasLeases: boolean,
  act: (writesGoOn: () => Promise<unknown>) => Promise<void>,
): Promise<void> {
  const client = await cluster.connect();
  if (hasLeases) await client.leaderLeases.on();
  const state = { isOver: false, acknowledged: 0, reads: 0 };
  const write = async (): Promise<void> => {
    for (; !state.isOver; await pause(20)) {
      await client.put(`key/${state.acknowledged}`, "", { timeoutMs: 60_000 });
      state.acknowledged += 1;
    }
  };
  const read = async (name: string): Promise<void> => {
    for (; !state.isOver; await pause(40)) {
      if (state.acknowledged === 0) continue;
      const path = `/kv/key/${state.acknowledged - 1}`;
      // A machine that loses power never ends its connections.
      const answer = await Promise.race([
        cluster.page(name, path).catch(() => null),
        pause(2_000).then(() => null),
      ]);
      expect(answer?.status, `${path} at ${name}`).not.to.equal(404);
      if (answer?.status === 200) state.reads += 1;
    }
  };
  const writesGoOn = (before = state.acknowledged) =>
    until("writes go on", () => state.acknowledged > before + 2);
  const play = async (): Promise<void> => {
    await writesGoOn();
    await act(writesGoOn);
    state.isOver = true;
  };
  await Promise.all([play(), write(), ...cluster.names.map(read)]);
  expect(state.reads).to.be.above(0);
  expect(await client.count({ prefix: "key/" })).to.equal(state.acknowledged);
  expect(new Set((await cluster.converged()).map(({ stateHash }) => stateHash)).size).to.equal(1);
}

describe("a majority that is lost and comes back (R2, R4, R8)", () => {
  it("has a leader soon after the returning member has opened its store", () =>
    simulate({}, async (cluster) => {
      const client = await cluster.connect();
      const waitsMs: number[] = [];
      for (let round = 0; round < 5; round += 1) {
        const { name: leader } = await cluster.settled();
        const [away = "", other = ""] = cluster.others(leader);
        cluster.kill(away);
        await client.put("missed", `${round}`);
        cluster.kill(other);
        await pause(2_000 + cluster.world.random.below(500));
        await launchUntil(cluster, away, "has opened its store");
        const openedMs = cluster.world.nowMs;
        await until("it follows", async () => (await cluster.status(away)).leader === leader, SOON);
        waitsMs.push(cluster.world.nowMs - openedMs);
        await cluster.start(other);
      }
      expect(waitsMs.sort((a, b) => a - b)[3], waitsMs.join()).to.be.below(110);
    }));

  for (const hasLeases of [false, true])
    for (const nodes of [3, 5]) {
      const how = `of ${nodes}, ${hasLeases ? "with" : "without"} leases${nodes === 5 ? " @long" : ""}`;

      it(`keeps its working leader while a member that is behind starts and dies at each stage, ${how}`, () =>
        simulate({ nodes }, (cluster) =>
          underLoad(cluster, hasLeases, async (writesGoOn) => {
            const { name, term } = await cluster.leader();
            const [away = ""] = cluster.others(name);
            for (const stage of Object.keys(STAGES)) {
              cluster.kill(away);
              await writesGoOn();
              // The member hears nothing from the leader at first, and so uses all its early requests.
              const mend = cluster.cut(name, away);
              void pause(cluster.world.random.below(400)).then(mend);
              await launchUntil(cluster, away, stage);
            }
            for (const status of await cluster.statuses()) expect(status).to.include({ leader: name, term });
          }),
        ));

      for (const victim of ["leader", "follower", "returning member"] as const)
        it(`loses no write and makes no read stale if the ${victim} dies at each stage of a return, ${how}`, () =>
          simulate({ nodes }, (cluster) =>
            underLoad(cluster, hasLeases, async (writesGoOn) => {
              for (const stage of Object.keys(STAGES)) {
                const { name: leader } = await cluster.leader();
                const [away = "", follower = "", ...rest] = cluster.others(leader);
                for (const name of [away, ...rest.slice(0, 1)]) cluster.kill(name);
                await writesGoOn();
                // The majority is lost, for less or more than the time after which a leader steps down.
                const first = victim === "follower" ? leader : follower;
                cluster.machine(first).losePower();
                await pause(cluster.world.random.below(1_200));
                await launchUntil(cluster, away, stage);
                await pause(cluster.world.random.below(10));
                cluster.machine({ leader, follower, "returning member": away }[victim]).losePower();
                await pause(cluster.world.random.below(300));
                await cluster.start();
                await writesGoOn();
              }
            }),
          ));
    }
});
