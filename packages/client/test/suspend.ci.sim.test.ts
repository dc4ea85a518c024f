import { until } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { alone } from "./support/simulated.js";

const TTL = { ttlSeconds: 30 };

/** Lets the client's wall clock jump, and with `suspend` its uptime too. Its monotonic clock and timers go on as before. */
function jump({ driver: { machine } }: SimulatedCluster, ms: number, cause: "suspend" | "setting"): void {
  const wallMs = machine.wallMs.bind(machine);
  machine.wallMs = (nowMs) => wallMs(nowMs) + ms;
  if (cause === "suspend") machine.bootedAtMs -= ms;
}

describe("a client whose machine wakes from a suspend (C33)", () => {
  it("has no time left at once, and tells every kind of holder within a second", () =>
    alone(async (client, cluster) => {
      const [lease, lock] = [await client.lease(TTL), await client.lock("l", TTL)];
      const leadership = await client.election("e", TTL).campaign();
      const registration = await client.register("r", "address", TTL);
      const signals = [lease.signal, lock.signal, leadership.signal];
      const queue = client.queue("q");
      await queue.add("job");
      queue.work(
        ({ signal }) =>
          new Promise((resolve) => (signals.push(signal), signal.addEventListener("abort", resolve))),
      );
      await until("the job runs", () => signals.length === 4);
      jump(cluster, 600_000, "suspend");
      expect([lease.remainingMs, lock.remainingMs, registration.registered]).to.deep.equal([0, 0, false]);
      await pause(1_000);
      expect(signals.slice(0, 4).map(({ aborted }) => aborted)).to.deep.equal([true, true, true, true]);
      await until("it has registered again", () => registration.registered);
      expect((await client.lease(TTL)).remainingMs).to.be.within(29_000, 30_000);
    }));

  it("renews a lease within a second that has outlasted the suspend", () =>
    alone(async (client, cluster) => {
      const lease = await client.lease(TTL);
      jump(cluster, 20_000, "suspend");
      expect(lease.remainingMs).to.be.within(9_000, 10_000);
      await pause(1_000);
      expect(lease.remainingMs).to.be.within(28_000, 30_000);
    }));

  it("takes no jump of the uptime alone for one", () =>
    alone(async (client, cluster) => {
      const lease = await client.lease(TTL);
      await pause(500);
      cluster.driver.machine.bootedAtMs -= 86_400_000;
      await pause(500);
      jump(cluster, 5_000, "setting");
      await pause(500);
      expect(lease.remainingMs).to.be.within(27_000, 29_000);
    }));

  for (const ms of [3_600_000, -3_600_000])
    it(`takes no step of the wall clock by ${ms} ms for one`, () =>
      alone(async (client, cluster) => {
        const lease = await client.lease(TTL);
        jump(cluster, ms, "setting");
        await pause(1_000);
        expect(lease.remainingMs).to.be.within(28_000, 29_000);
      }));
});
