import type { Client } from "@raftkv/client";
import { codeOf, until } from "@raftkv/kit";
import { deadAddress, pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { alone, warningsOf } from "../support/simulated.js";

const TTL = { ttlSeconds: 3 };

const becomes = (client: Client, value: string | undefined) =>
  until(`the key is ${value}`, async () => (await client.get("key"))?.text() === value);

describe("a registration (C24)", () => {
  it("causes no event at all through a minute without any node, nor through their restarts one by one", () =>
    simulate({}, async (cluster) => {
      const [client, reader] = [await cluster.connect(), await cluster.connect()];
      const all = await Promise.all(["a", "b", "c"].map((name) => client.register(`s/${name}`, name)));
      const changes: unknown[] = [];
      const mirror = await reader.mirror({ prefix: "s/" }, { onChange: (some) => changes.push(...some) });
      for (const name of cluster.names) cluster.machine(name).losePower();
      await pause(60_000);
      expect(all.map(({ registered }) => registered)).to.deep.equal([false, false, false]);
      await cluster.start();
      for (const name of cluster.names) {
        await pause(12_000);
        await cluster.stop(name);
        await cluster.start(name);
      }
      await mirror.reach((await reader.put("last", "")).revision);
      expect([mirror.size, changes]).to.deep.equal([3, []]);
      expect(all.map(({ registered }) => registered)).to.deep.equal([true, true, true]);
    }));

  it("returns after its key is deleted or overwritten, its lease revoked, or its link cut for long", () =>
    alone(async (client, cluster) => {
      const registration = await client.register("key", "first", TTL);
      await registration.update("second");
      expect((await client.get("key"))?.text()).to.equal("second");
      const cutOff = async (): Promise<void> => {
        const end = cluster.cut("driver", "n1");
        await pause(20_000);
        end();
      };
      for (const accident of [
        () => client.delete("key"),
        () => client.put("key", "data"),
        async () => client.revokeLease((await client.get("key"))?.lease ?? 0),
        cutOff,
      ]) {
        await accident();
        await becomes(client, "second");
        await until("it knows", () => registration.registered);
      }
      await registration.close();
      expect([await client.get("key"), await client.leases()]).to.deep.equal([null, []]);
      expect([registration.registered, await codeOf(registration.update("late"))]).to.deep.equal([
        false,
        "CLOSED",
      ]);
    }));

  it("gives way to a younger instance for as long as that lives, even with a newer lease", () =>
    alone(async (client) => {
      const older = await client.register("key", "older", TTL);
      const olderLease = (await client.get("key"))?.lease ?? 0;
      const younger = await client.register("key", "younger", TTL);
      const { modRevision } = (await client.get("key")) ?? {};
      await client.revokeLease(olderLease);
      await older.update("older, changed");
      await pause(10_000);
      expect([older.registered, younger.registered]).to.deep.equal([false, true]);
      expect(await client.get("key")).to.include({ modRevision });
      await younger.close();
      await becomes(client, "older, changed");
      await client.register("key", "youngest", TTL);
      await older.close();
      expect((await client.get("key"))?.text()).to.equal("youngest");
    }));

  it("settles among instances that start together", () =>
    alone(async (client) => {
      const all = await Promise.all(["a", "b", "c", "d"].map((value) => client.register("key", value, TTL)));
      await pause(1_000);
      const before = await client.get("key");
      await pause(10_000);
      expect(await client.get("key")).to.deep.equal(before);
      expect(all.filter(({ registered }) => registered)).to.have.length(1);
    }));

  it("is withdrawn while its check returns false, throws or hangs", () =>
    alone(async (client) => {
      let check = (): unknown => false;
      const registration = await client.register("key", "up", { ...TTL, health: () => check() });
      expect([registration.registered, await client.get("key")]).to.deep.equal([false, null]);
      for (const failing of [
        () => false,
        () => ({ ok: false, status: 500 }),
        () => Promise.reject(new Error("down")),
        () => new Promise(() => {}),
      ]) {
        check = () => Promise.resolve();
        await becomes(client, "up");
        check = failing;
        await becomes(client, undefined);
        expect(registration.registered).to.equal(false);
      }
    }));

  it("warns once of a check that keeps throwing, and of a value that it has replaced", () =>
    alone(async (client, cluster) => {
      const warnings = warningsOf(cluster);
      await client.register("data", "", TTL);
      const { revision } = await client.put("data", "by hand");
      await client.register("key", "", { ...TTL, health: () => Promise.reject(new Error("a bug")) });
      await pause(30_000);
      expect(warnings).to.have.length(2);
      expect(warnings.join()).to.contain(`revision ${revision} has`).and.contain("a bug");
    }));

  it("refuses a key that holds a value without a lease, also if it becomes healthy only later", () =>
    alone(async (client) => {
      let isHealthy = false;
      const late = await client.register("key", "", { ...TTL, health: () => isHealthy });
      await client.put("key", "precious");
      for (const health of [() => true, () => false])
        expect(await codeOf(client.register("key", "", { ...TTL, health }))).to.equal("INVALID_ARGUMENT");
      isHealthy = true;
      await pause(10_000);
      expect(late.registered).to.equal(false);
      await late.close();
      expect((await client.get("key"))?.text()).to.equal("precious");
    }));

  it("moves on to a cluster that has replaced its own, in its namespace, unless the client names its cluster", () =>
    alone(async (client, cluster) => {
      const { clusterId } = await cluster.leader();
      const pinned = await cluster.connect({ clusterId: String(clusterId) });
      const staying = await pinned.register("pinned", "", TTL);
      const moving = await client.namespace("app/").register("key", "value", TTL);
      for (let round = 0; round < 2; round += 1) {
        await cluster.stop("n1");
        cluster.wipe("n1");
        await cluster.start();
        const fresh = await cluster.connect();
        await becomes(fresh.namespace("app/"), "value");
        await pause(10_000);
        expect([await fresh.count({ prefix: "" }), moving.registered, staying.registered]).to.deep.equal([
          1,
          true,
          false,
        ]);
      }
      await client.close();
      await becomes((await cluster.connect()).namespace("app/"), undefined);
    }));

  it("moves on although one of its endpoints stays down", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const client = await cluster.connect({
        endpoints: [...cluster.endpoints, deadAddress(cluster, false)],
      });
      await client.register("key", "value", TTL);
      await cluster.stop("n1");
      cluster.wipe("n1");
      await cluster.start();
      await becomes(await cluster.connect(), "value");
    }));

  it("reports a refusal to its caller, keeps the earlier value, and leaves nothing behind", () =>
    simulate({ nodes: 1, settings: { maxValueBytes: 1024 } }, async (cluster) => {
      const [client, large] = [await cluster.connect(), "x".repeat(2_000)];
      expect(await codeOf(client.register("key", large))).to.equal("TOO_LARGE");
      expect(await codeOf(client.register("key", "", { ttlSeconds: 0 }))).to.equal("INVALID_ARGUMENT");
      expect(await codeOf(client.register("key", large, { health: () => false }))).to.equal("TOO_LARGE");
      expect(await client.leases()).to.deep.equal([]);
      const registration = await client.register("key", "small");
      expect(await codeOf(registration.update(large))).to.equal("TOO_LARGE");
      await client.delete("key");
      await becomes(client, "small");
      const younger = await client.register("key", "younger");
      await until("it has given way", () => !registration.registered);
      await registration.update(large);
      await younger.close();
      await becomes(client, "small");
      await cluster.stop("n1");
      expect(await codeOf(client.register("late", "", { timeoutMs: 8_000 }))).to.equal("TIMEOUT");
      await registration.close({ timeoutMs: 1_000 });
      await cluster.start();
      await pause(15_000);
      expect(await client.get("late")).to.equal(null);
    }));
});
