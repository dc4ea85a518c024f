// Members move along with their data, and the machines that they have left boot again.
import { until } from "@raftkv/kit";
import { HEALTH, addBalancer, healthCommand, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { SLOWLY } from "../support/auto-cluster.js";
import { put } from "../support/recovering.js";

/** A refused node dials several times within this time. */
const DIALLED_MS = 6_000;

const passes = (cluster: SimulatedCluster, machine: string, probe: string) =>
  until(
    `${machine} passes ${probe}`,
    async () => (await cluster.page(machine, probe)).status === 200,
    SLOWLY,
  );

/** Stops members, and starts them on the machines "new-NAME", without `member update`. */
async function move(cluster: SimulatedCluster, ...names: string[]): Promise<void> {
  const members = cluster.names;
  await pause(2_000);
  for (const name of names) await cluster.stop(name);
  for (const name of names) cluster.plan(`new-${name}`, { name }).disk = cluster.machine(name).disk.copy();
  const initialCluster = members
    .map((name) => `${name}=${cluster.peer(names.includes(name) ? `new-${name}` : name)}`)
    .join();
  for (const name of names) {
    cluster.configure(`new-${name}`, { initialCluster });
    cluster.launch(`new-${name}`);
  }
  for (const name of names) await passes(cluster, `new-${name}`, "/reached");
}

describe("the old machine of a member that has moved without `member update` (R41)", () => {
  it("does not displace it in an idle cluster, and stops after the next write", () =>
    simulate({}, async (cluster, leader) => {
      const [name = ""] = cluster.others(leader.name);
      await move(cluster, name);
      cluster.launch(name);
      await pause(DIALLED_MS);
      expect((await cluster.page(name, "/ready")).status).to.equal(503);
      cluster.kill(name);
      cluster.kill(`new-${name}`);
      cluster.launch(`new-${name}`);
      await passes(cluster, `new-${name}`, "/reached");
      expect(await put(cluster, `new-${name}`, "key")).to.equal(true);
      await pause(2_000);
      expect(await cluster.failureOf(name)).to.include({ code: "OLDER_COPY" });
    }));

  it("lets a further machine take over that has overlapped with the new one", () =>
    simulate({}, async (cluster, leader) => {
      const [name = ""] = cluster.others(leader.name);
      await move(cluster, name);
      const { initialCluster } = cluster.settings.get(`new-${name}`) ?? {};
      const further = cluster.plan("further", { name });
      further.disk = cluster.machine(`new-${name}`).disk.copy();
      cluster.configure("further", {
        initialCluster: String(initialCluster).replace(cluster.peer(`new-${name}`), cluster.peer("further")),
      });
      cluster.launch("further");
      await pause(DIALLED_MS);
      await cluster.stop(`new-${name}`);
      await passes(cluster, "further", "/reached");
    }));

  it("becomes the member again once the new machine has lost its power", () =>
    simulate({}, async (cluster, leader) => {
      const [name = ""] = cluster.others(leader.name);
      await move(cluster, name);
      cluster.launch(name);
      await pause(DIALLED_MS);
      cluster.machine(`new-${name}`).losePower();
      await passes(cluster, name, "/reached");
    }));
});

describe("two old machines that form a second cluster, after all members have moved at once (R41)", () => {
  it("make health fail, whichever addresses of both it is given", () =>
    simulate({ guest: HEALTH }, async (cluster) => {
      const members = cluster.names;
      await move(cluster, ...members);
      const client = await cluster.connect({ endpoints: [cluster.endpoint("new-n1")] });
      for (const name of members) await client.members.update(name, { peer: cluster.peer(`new-${name}`) });
      for (const name of ["n2", "n3"]) cluster.launch(name);
      await passes(cluster, "n2", "/ready");
      const health = healthCommand(cluster, []);
      const balancer = addBalancer(cluster, (listening) => cluster.world.random.pick(listening));
      for (const machines of [
        ["n2", "n3", "new-n1", "new-n2", "new-n3"],
        ["n2", "new-n1"],
        ["n2", "n3", "new-n1"],
      ]) {
        const { exitCode, output } = await health(machines.map((machine) => cluster.endpoint(machine)));
        expect(exitCode, output).to.equal(1);
        expect(output).to.include("two processes answer for n2").and.include(cluster.endpoint("new-n2"));
      }
      // A load balancer may hide one of the two in a single run.
      await until(
        "both answer through a balancer",
        async () => (await health([balancer])).output.includes("two processes answer"),
        SLOWLY,
      );
    }));
});
