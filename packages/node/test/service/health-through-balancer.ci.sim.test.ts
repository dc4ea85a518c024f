// `raftkv health` gets only the address of a load balancer, which chooses a node at random for each connection.
import { byTier, until } from "@raftkv/kit";
import { DATA_DIR, HEALTH, addBalancer, deadAddress, healthCommand, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { CONDITIONS } from "../../dist/base/conditions.js";
import type { ConditionName } from "../../dist/base/conditions.js";
import { SLOWLY } from "../support/auto-cluster.js";
import { Operator } from "../support/operator.js";
import { put } from "../support/recovering.js";

const RUNS = byTier(10, 100);
/** Long ticks make the waits cheap. */
const SETTINGS = {
  auto: true,
  replaceAfterMs: 3_600_000,
  tickMs: 100,
  heartbeatMs: 200,
  electionTimeoutMs: 600,
};

/** The client address that the members advertise. */
const ADVERTISED = {
  "their own addresses @long": () => undefined,
  "addresses that cannot be reached @long": (cluster: SimulatedCluster) => deadAddress(cluster, false),
  "the balancer's address": (_cluster: SimulatedCluster, balancer: string) => balancer,
};

async function conditionOf(cluster: SimulatedCluster, machine: string): Promise<string | null> {
  const page = await cluster.page(machine, "/reached").catch(() => null);
  return page && ((JSON.parse(page.text) as { condition?: string }).condition ?? "voter");
}

const becomes = (cluster: SimulatedCluster, machine: string, name: ConditionName) =>
  until(`${machine} is ${name}`, async () => (await conditionOf(cluster, machine)) === name, SLOWLY);

function part(cluster: SimulatedCluster, ...others: string[]): void {
  for (const other of others) {
    cluster.cut("n3", other);
    cluster.cut(other, "n3");
  }
}

/** Starts n3 again with other settings, and with a changed disk. */
function relaunch(cluster: SimulatedCluster, settings: object = {}, change = (): void => undefined): void {
  cluster.kill("n3");
  change();
  cluster.configure("n3", settings);
  cluster.launch("n3");
}

function mark(cluster: SimulatedCluster, path: string): void {
  const { disk } = cluster.machine("n3");
  disk.link(disk.copy().get(`${DATA_DIR}/node.json`), `${DATA_DIR}/${path}`);
}

async function foundOthers(cluster: SimulatedCluster, settings: object): Promise<void> {
  cluster.kill("n3");
  for (const name of ["n1", "n2"]) {
    cluster.wipe(name);
    cluster.configure(name, { auto: false, init: true, initialCluster: `${name}=${cluster.peer(name)}` });
    cluster.launch(name);
  }
  await becomes(cluster, "n1", "voter");
  relaunch(cluster, settings);
}

/** Each brings n3 into the condition, and returns its machine if that is another. It is repeated if the condition ends. */
const CAUSES: Partial<Record<ConditionName, (cluster: SimulatedCluster) => Promise<string | void> | void>> = {
  failed: (cluster) => relaunch(cluster, {}, () => mark(cluster, "quarantine.json")),
  async copy(cluster) {
    const { advertiseClient } = cluster.settings.get("n3") ?? {};
    cluster.plan("copy", { name: "n3", advertiseClient, auto: false }).disk = cluster
      .machine("n3")
      .disk.copy();
    cluster.launch("copy");
    await becomes(cluster, "copy", "copy");
    cluster.kill("n3");
    return "copy";
  },
  refused: (cluster) => relaunch(cluster, { auto: false, init: true }, () => cluster.wipe("n3")),
  waiting: (cluster) => relaunch(cluster, {}, () => cluster.wipe("n3")),
  forming(cluster) {
    part(cluster, "n1", "n2");
    relaunch(cluster, {}, () => cluster.wipe("n3"));
  },
  healing(cluster) {
    part(cluster, "n1", "n2");
    relaunch(cluster, {}, () => mark(cluster, `groups/${cluster.files("n3", "groups")[0]}/damaged.json`));
  },
  starting(cluster) {
    part(cluster, "n1", "n2");
    relaunch(cluster, { electionTimeoutMs: 30_000, requestTimeoutMs: 60_000 });
  },
  contested: (cluster) => foundOthers(cluster, {}),
  excluded: (cluster) => foundOthers(cluster, { auto: false }),
  behind: (cluster) => part(cluster, "n1", "n2"),
  async joining(cluster) {
    cluster.wipe("n3");
    const { members } = await cluster.connect({ sessions: false });
    await until("n3 is replaced", () => members.replace("n3"), SLOWLY);
    relaunch(cluster);
  },
  async stopping(cluster) {
    cluster.partsOf.set("n3", { protocols: [() => ({ handler: { isAnswering: true } })] });
    relaunch(cluster);
    await becomes(cluster, "n3", "voter");
    await cluster.inNode("n3", (node) => void node.close());
  },
  async unreached(cluster) {
    await until("n1 leads", async () =>
      (await cluster.connect()).members.transferLeadership({ to: "n1" }).then(() => true),
    );
    part(cluster, "n2");
    relaunch(cluster);
  },
  incomplete: (cluster) => cluster.machine("n3").disk.remove(`${DATA_DIR}/node.json`),
};

async function behindBalancer(
  cluster: SimulatedCluster,
  advertise: (typeof ADVERTISED)[keyof typeof ADVERTISED],
): Promise<string> {
  const random = cluster.world.random.fork();
  const balancer = addBalancer(cluster, (listening) => listening[random.below(listening.length)]);
  for (const name of cluster.names) {
    await cluster.stop(name);
    cluster.configure(name, { advertiseClient: advertise(cluster, balancer) });
  }
  await cluster.start();
  for (const name of cluster.names) await becomes(cluster, name, "voter");
  await pause(2_000);
  return balancer;
}

for (const [addresses, advertise] of Object.entries(ADVERTISED))
  describe(`health through a load balancer (C30), with members that advertise ${addresses}`, () => {
    it("always passes for a sound cluster, and shows each member once", () =>
      simulate({ guest: HEALTH, settings: SETTINGS }, async (cluster) => {
        const [balancer, health] = [await behindBalancer(cluster, advertise), healthCommand(cluster, [])];
        for (let run = 0; run < RUNS; run += 1) {
          const { exitCode, output } = await health([balancer]);
          expect([exitCode, output.match(/^n\d(?= .* yes +yes)/gm)], output).to.deep.equal([
            0,
            cluster.names,
          ]);
        }
      }));

    for (const [name, { command: passes }] of Object.entries(CONDITIONS) as [
      ConditionName,
      { command: boolean },
    ][])
      if (!passes)
        it(`never passes while a member is ${name}`, () =>
          simulate({ guest: HEALTH, settings: SETTINGS }, async (cluster) => {
            const balancer = await behindBalancer(cluster, advertise);
            // Some causes put other clusters behind the balancer, which are sound by themselves.
            const ids =
              name === "contested" || name === "excluded"
                ? [`--cluster-id=${(await cluster.leader()).clusterId}`]
                : [];
            const health = healthCommand(cluster, ["--timeout=2s", ...ids]);
            expect(await health([balancer]), "before the cause").to.include({ exitCode: 0 });
            for (let runs = 0; runs < RUNS;) {
              const machine = (await CAUSES[name]?.(cluster)) ?? "n3";
              await becomes(cluster, machine, name);
              for (; runs < RUNS; runs += 1) {
                const { exitCode, output } = await health([balancer]);
                if ((await conditionOf(cluster, machine)) !== name) break;
                expect(exitCode, output).not.to.equal(0);
              }
            }
          }));
  });

describe("a member that restarts among nodes of another cluster (S3)", () => {
  it("refuses a serializable save with the reason for its exclusion", () =>
    simulate({ settings: SETTINGS }, async (cluster) => {
      await put(cluster, "n3", "beyond the checkpoint");
      await cluster.settled();
      await foundOthers(cluster, { auto: false });
      await becomes(cluster, "n3", "excluded");
      const { reason } = JSON.parse((await cluster.page("n3", "/reached")).text) as { reason: string };
      const save = await cluster.page("n3", "/v1/snapshot?consistency=serializable");
      expect(save.status).to.equal(503);
      expect(save.text).to.include(reason);
    }));
});

describe("an operator who waits only for `raftkv health`, through a load balancer (C30)", () => {
  it("loses no write and no majority while members are wiped, restarted and moved in turn", () =>
    simulate({ guest: HEALTH, settings: { ...SETTINGS, replaceAfterMs: 10_000 } }, async (cluster) => {
      const { random } = cluster.world;
      const operator = new Operator(cluster, await behindBalancer(cluster, () => undefined));
      const steps = [
        (name: string) => operator.restart(name),
        (name: string) => operator.move(name, { behindProxy: false }),
      ];
      const keys: string[] = [];
      for (let round = 0; round < byTier(2, 10); round += 1)
        for (const [at, name] of random.shuffled(operator.members).entries()) {
          const key = `key-${round}-${name}`;
          await until("a write is acknowledged", () => put(cluster, operator.machineOf(name), key), SLOWLY);
          keys.push(key);
          if (at < 2) operator.wipe(name);
          else await random.pick(steps)(name);
          await operator.awaitHealth();
          expect(await cluster.status(operator.machineOf(name)), name).to.include({ voting: true });
        }
      for (const key of keys)
        expect((await cluster.page(operator.machineOf("n1"), `/kv/${key}`)).status, key).to.equal(200);
    }));
});
