import { byTier, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { outrunStopped, putMany } from "../../support/simulated.js";
import { flipInFooters, flipInRecord } from "../../support/store-damage.js";

const SETTINGS = {
  auto: true,
  replaceAfterMs: 500,
  checkpointEntries: 50,
  checkpointIntervalMs: 100,
  logKeepEntries: 10,
};
/** A small store then takes as many steps to read as a large one. */
const tuning = { constants: { "a snapshot's chunk": 1024 } };
/** CI runs the quickest case in which a cluster is lost if copies are installed unverified. */
const SHAPES = {
  "three members": { nodes: 3, witnesses: 0, inCi: null },
  "five members": { nodes: 5, witnesses: 0, inCi: null },
  "two members and a witness": { nodes: 3, witnesses: 1, inCi: flipInFooters },
};

const dataMembers = (cluster: SimulatedCluster): string[] =>
  cluster.names.filter((name) => cluster.settings.get(name)?.witness !== true);

/** Kubernetes asks for /reached, and `raftkv health` before 0.11.0 asked for /ready. */
async function probesPass(
  cluster: SimulatedCluster,
  probe = cluster.world.random.pick(["/reached", "/ready"]),
): Promise<void> {
  const names = cluster.names.filter((name) => cluster.machine(name).process !== null);
  const allPass = async (): Promise<boolean> => {
    const pages = await Promise.all(names.map((name) => cluster.page(name, probe)));
    return pages.every(({ status }) => status === 200);
  };
  await until(`all members pass ${probe}`, allPass, { everyMs: 20 });
}

/** A slow disk lets the operator act before any work in the background has ended. */
function launchSlow(cluster: SimulatedCluster, name: string): void {
  cluster.machine(name).disk.drawMs = () => 10;
  cluster.launch(name);
}

async function restart(cluster: SimulatedCluster, name: string): Promise<void> {
  await cluster.stop(name);
  cluster.launch(name);
}

async function wipe(cluster: SimulatedCluster, name: string): Promise<void> {
  // A learner passes /ready too, and no release survives the loss of a majority of the voters.
  await probesPass(cluster, "/reached");
  cluster.wipe(name);
  // Two members and a witness replace none by themselves (R30).
  if (dataMembers(cluster).length === 2) await move(cluster, name);
  else launchSlow(cluster, name);
}

/** Adds a new member, and then removes the old one. */
async function move(cluster: SimulatedCluster, name: string): Promise<void> {
  const successor = `${name}x`;
  const listed = (one: string): string =>
    `${one}=${cluster.peer(one)}${dataMembers(cluster).includes(one) ? "" : "/witness"}`;
  cluster.plan(successor, { initialCluster: cluster.names.map(listed).join() });
  const client = await cluster.connect({ timeoutMs: 30_000 });
  await client.members.add(successor, { peer: cluster.peer(successor) });
  launchSlow(cluster, successor);
  await probesPass(cluster);
  await until(`${name} is removed`, async () => {
    await client.members.remove(name).catch(() => undefined);
    return (await client.members.list()).every((member) => member.name !== name);
  });
  await client.close();
  cluster.kill(name);
  cluster.machines.delete(name);
}

describe("an operator who obeys only the probes, while the leader's store has unnoticed damage (S22)", () => {
  for (const [shape, { inCi, ...members }] of Object.entries(SHAPES))
    for (const [place, flip] of Object.entries({ "a record": flipInRecord, "a footer": flipInFooters }))
      it(`loses no key with ${shape}, and a flipped bit in ${place}${flip === inCi ? "" : " @long"}`, () =>
        simulate({ ...members, tuning, settings: SETTINGS }, async (cluster, { name: leader }) => {
          const { random } = cluster.world;
          await putMany(cluster, 1_000, 1_200);
          await outrunStopped(cluster);
          await pause(300);
          const { keys } = await cluster.settled();
          await probesPass(cluster, "/reached");
          flip(cluster, leader);
          // No release survives the wiping of the only store whose records are intact.
          const replace = members.witnesses > 0 && flip === flipInRecord ? move : wipe;
          for (const name of dataMembers(cluster).filter((one) => one !== leader)) {
            await replace(cluster, name);
            await probesPass(cluster);
          }
          for (let steps = byTier(1, 8); steps > 0; steps -= 1) {
            await random.pick([restart, replace, move])(cluster, random.pick(dataMembers(cluster)));
            await probesPass(cluster);
          }
          const client = await cluster.connect({ timeoutMs: 30_000 });
          let intact = 0;
          for await (const found of client.range({ prefix: "k" }))
            intact += Number(found.text() === "v".repeat(1_200));
          expect(intact).to.equal(keys);
          await client.put("after", "");
        }));
});
