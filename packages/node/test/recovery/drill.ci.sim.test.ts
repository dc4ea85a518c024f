// An operator tests the failover while production serves.
import { failure, until } from "@raftkv/kit";
import { CLUSTER_FILE, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { AUTO, SLOWLY } from "../support/auto-cluster.js";
import { allowStops, isolate, put, recover } from "../support/recovering.js";
import { SHORT_PERIODS, backedUp, expectSound } from "../support/simulated-backup.js";

const SETTINGS = { ...SHORT_PERIODS, ...AUTO, clusterFile: CLUSTER_FILE };

async function addStandby(cluster: SimulatedCluster): Promise<void> {
  const client = await cluster.connect();
  cluster.plan("standby", { initialCluster: cluster.settings.get("n1")?.initialCluster ?? "" });
  await client.members.add("standby", { peer: cluster.peer("standby"), learner: true });
  cluster.launch("standby");
  await until("the standby serves", () => put(cluster, "standby", "first"), SLOWLY);
}

const connectToDrill = (cluster: SimulatedCluster, name: string) =>
  cluster.connect({ endpoints: [`${cluster.host(name)}:8401`] });

async function endDrill(cluster: SimulatedCluster, name: string, id: string): Promise<void> {
  await cluster.onMachine(name, (options) => cluster.product.rejoin(options, id));
  cluster.launch(name);
  await until(`${name} is back`, () => put(cluster, name, "back"), SLOWLY);
}

describe("a drill (R40)", () => {
  for (const witnesses of [0, 1])
    it(`changes nothing in a cluster with ${witnesses} witnesses, at any moment, on any member and with any links`, () =>
      simulate({ witnesses, settings: SETTINGS }, async (cluster) => {
        const random = cluster.world.random.fork();
        await addStandby(cluster);
        await backedUp(cluster);
        const { clusterId, members } = await cluster.leader();
        const client = await cluster.connect();
        const acknowledged: string[] = [];
        const load = { isOn: true };
        const writer = (async () => {
          for (let count = 0; load.isOn; count += 1) {
            const key = `order-${count}`;
            await client.put(key, "value").then(
              () => acknowledged.push(key),
              () => undefined,
            );
            await pause(random.magnitude(20, 500));
          }
        })();

        const withData = members.filter(({ witness }) => !witness).map(({ name }) => name);
        for (const name of random.shuffled(withData)) {
          const end = () => (random.chance(0.5) ? cluster.stop(name) : cluster.machine(name).losePower());
          await pause(random.magnitude(1, 3_000));
          await end();
          const fileOf = () => cluster.read(name, `..${CLUSTER_FILE}`);
          const file = fileOf();
          const links = cluster
            .others(name)
            .flatMap((other) => [[name, other] as const, [other, name] as const]);
          const mends = links.flatMap(([from, to]) => (random.chance(0.4) ? cluster.cut(from, to) : []));
          expect(await recover(cluster, name, { drill: true })).not.to.equal(clusterId);
          for (const mend of mends) await pause(random.magnitude(1, 1_000)).then(mend);

          const drill = await connectToDrill(cluster, name);
          await drill.put("recovered", "value");
          expect(await put(cluster, name, "stray")).to.equal(false);
          expect((await cluster.page(name, "/reached")).status).to.equal(503);
          expect(await drill.get("first")).not.to.equal(null);
          const added = await failure(drill.members.add("n9", { peer: cluster.peer("n3") }));
          expect(added).to.include({ code: "INVALID_ARGUMENT" });
          expect(await cluster.status(name)).to.include({ drill: true });
          await drill.close();
          const newcomer = await cluster.connect({
            endpoints: [name, ...withData].map((one) => cluster.endpoint(one)),
          });
          await until("a new client of production writes", () => newcomer.put("new", name), SLOWLY);
          await newcomer.close();
          expect((await client.get("new"))?.text()).to.equal(name);
          const count = acknowledged.length;
          await pause(2 * AUTO.replaceAfterMs);
          await until("production writes", () => acknowledged.length > count, SLOWLY);
          for (const status of await cluster.statuses()) expect(status.foreignMembers).to.deep.equal([]);
          await end();
          expect(fileOf()).to.equal(file);
          await endDrill(cluster, name, clusterId ?? "");
        }
        load.isOn = false;
        await writer;

        await cluster.converged();
        expect((await cluster.leader()).members).to.deep.equal(members);
        for (const key of acknowledged) expect(await client.get(key), key).not.to.equal(null);
        expect(await client.get("recovered")).to.equal(null);
        await backedUp(cluster);
        expect((await cluster.backup.catalog()).map((one) => one.clusterId)).to.deep.equal([clusterId]);
        await expectSound(cluster);
      }));

  it("does not take a member that has lost its disk, and gives way to a real recovery, which stops the old majority", () =>
    simulate({ settings: AUTO }, async (cluster) => {
      const stopOf = allowStops(cluster);
      await addStandby(cluster);
      await cluster.stop("standby");
      await recover(cluster, "standby", { drill: true });
      const drill = await connectToDrill(cluster, "standby");
      await drill.put("drilled", "value");
      await drill.close();
      cluster.wipe("n3");
      cluster.launch("n3");
      await until("n3 serves", () => put(cluster, "n3", "production"), SLOWLY);
      expect((await cluster.status("n3")).clusterId).to.equal((await cluster.status("n1")).clusterId);

      await cluster.stop("standby");
      const mend = isolate(cluster, "standby");
      const id = await recover(cluster, "standby");
      expect((await cluster.page("standby", "/kv/drilled")).status).to.equal(404);
      mend();
      for (const name of ["n1", "n2", "n3"]) expect(await stopOf(name)).to.include(`--rejoin ${id}`);
      expect((await cluster.status("standby")).foreignMembers).to.deep.equal([]);
    }));
});
