import { byTier, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { alone, warningsOf } from "./support/simulated.js";

const TTL = { ttlSeconds: 30 };

/** Lets the client's wall clock jump, and with `suspend` its uptime too. Its monotonic clock and timers go on as before. */
function jump({ driver: { machine } }: SimulatedCluster, ms: number, cause: "suspend" | "setting"): void {
  const wallMs = machine.wallMs.bind(machine);
  machine.wallMs = (nowMs) => wallMs(nowMs) + ms;
  if (cause === "suspend") machine.bootedAtMs -= ms;
}

describe("a client whose machine wakes from a suspend (C33)", () => {
  for (const hasNetwork of [true, false])
    it(`has no time left at once, and ${hasNetwork ? "keeps" : "loses"} every kind of lease ${hasNetwork ? "that its cluster still has" : "within a second without a network"}`, () =>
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
        const heal = hasNetwork ? null : cluster.cut("driver", "n1");
        jump(cluster, 600_000, "suspend");
        expect([lease.remainingMs, lock.remainingMs, registration.registered]).to.deep.equal([0, 0, false]);
        await pause(1_000);
        for (const { aborted } of signals.slice(0, 4)) expect(aborted).to.equal(!hasNetwork);
        if (!hasNetwork) expect(lease.signal.reason.message).to.contain("suspended");
        heal?.();
        await until("it is registered", () => registration.registered);
        expect((await client.lease(TTL)).remainingMs).to.be.within(29_000, 30_000);
      }));

  for (const [what, keepsFirst] of [
    ["after its earlier leases have ended", false],
    ["when one of two leases has ended", true],
  ] as const)
    it(`tells a holder that never looks at its lease, ${what}`, () =>
      alone(async (client, cluster) => {
        const [first, second] = [await client.lease(TTL), await client.lease(TTL)];
        await second.revoke();
        if (!keepsFirst) await first.revoke();
        const { id, signal } = keepsFirst ? first : await client.lease(TTL);
        await client.revokeLease(id);
        jump(cluster, 600_000, "suspend");
        await pause(1_000);
        expect(signal.aborted).to.equal(true);
      }));

  for (const when of ["before", "after"])
    it(`keeps a lease although the program blocks the event loop just ${when} the renewal leaves`, () =>
      alone(async (client, cluster) => {
        const lease = await client.lease(TTL);
        cluster.world.network.latencyMs = 20;
        jump(cluster, 600_000, "suspend");
        expect(lease.remainingMs).to.equal(0);
        if (when === "before") cluster.driver.nowMs += 2_000;
        else cluster.world.at(cluster.world.nowMs + 5, () => cluster.driver.stall(2_000));
        await pause(4_000);
        expect(lease.signal.reason?.message).to.equal(undefined);
      }));

  it("lets a waiter keep its place, and a holder release its lock without a warning", () =>
    alone(async (client, cluster) => {
      const warnings = warningsOf(cluster);
      const holder = await client.lock("l", TTL);
      const waiting = client.lock("l", TTL);
      await until("it waits", async () => (await client.count({ prefix: "l/" })) === 2);
      jump(cluster, 600_000, "suspend");
      await holder.release();
      expect([(await waiting).token, warnings]).to.deep.equal([holder.token + 1, []]);
    }));

  it("counts each of several suspends once", () =>
    alone(async (client, cluster) => {
      const lease = await client.lease(TTL);
      cluster.cut("driver", "n1");
      for (const [cause, leftMs] of [
        ["suspend", 25_000],
        ["suspend", 20_000],
        ["setting", 20_000],
      ] as const) {
        jump(cluster, 5_000, cause);
        expect(lease.remainingMs).to.be.closeTo(leftMs, 100);
      }
    }));

  it("reads the uptime only after the wall clock has jumped", () =>
    alone(async (client, cluster) => {
      const lease = await client.lease(TTL);
      const { machine } = cluster.driver;
      const { bootedAtMs } = machine;
      let reads = 0;
      Object.defineProperty(machine, "bootedAtMs", { get: () => ((reads += 1), bootedAtMs) });
      await pause(60_000);
      expect(reads).to.equal(0);
      jump(cluster, 5_000, "setting");
      await pause(60_000);
      expect([reads, lease.signal.aborted]).to.deep.equal([1, false]);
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
      expect(lease.remainingMs).to.be.within(28_000, 29_000);
      // A later step of the wall clock makes a suspend of it, but none that is longer than the step.
      cluster.cut("driver", "n1");
      jump(cluster, 5_000, "setting");
      await pause(1_000);
      expect(lease.remainingMs).to.be.within(22_000, 23_000);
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

const TICK_MS = 10;

/** Starts a program on a machine of its own. It holds the lock or the job `name`, and calls `work` until it is told. */
async function startHolder(cluster: SimulatedCluster, kind: "lock" | "job", name: string, work: () => void) {
  const machine = cluster.newMachine(name);
  const process = machine.spawn((error) => cluster.world.fail(error));
  const holder = { machine, process, signal: null as AbortSignal | null };
  const hold = async ({ signal }: { signal: AbortSignal }): Promise<void> => {
    for (holder.signal = signal; !signal.aborted; await pause(TICK_MS)) work();
  };
  const run = async (): Promise<void> => {
    const client = await cluster.connect();
    if (kind === "lock") return hold(await client.lock(name));
    client.queue(name).work((job) => (holder.signal === null ? hold(job) : undefined));
  };
  process.post(() => void run());
  await until("it holds", () => holder.signal !== null);
  return holder;
}

describe("machines that are suspended several times in a row (C33)", () => {
  for (const kind of ["lock", "job"] as const) {
    it(`keep a ${kind} that the cluster still has, whether that has slept or not`, () =>
      simulate({ nodes: 3 }, async (cluster) => {
        const random = cluster.world.random.fork();
        const client = await cluster.connect();
        if (kind === "job") await client.queue("h").add("job");
        await client.close();
        const holder = await startHolder(cluster, kind, "h", () => {});
        const nodes = cluster.names.map((name) => cluster.machine(name).process);
        for (let round = 0; round < byTier(12, 60); round += 1) {
          const isAlone = random.chance(0.3);
          // A lease of ten seconds has at least six left, once it has been renewed after the last waking.
          if (isAlone) await pause(1_000);
          const ms = isAlone ? 1_000 + random.below(4_500) : random.magnitude(1_000, 100_000);
          for (const process of isAlone ? [holder.process] : [holder.process, ...nodes]) process?.suspend(ms);
          await pause(ms + (isAlone ? 1_000 : 0) + random.magnitude(5, 4_000));
          expect(holder.signal?.reason?.message, `round ${round}`).to.equal(undefined);
        }
        await pause(15_000);
        expect(holder.signal?.aborted).to.equal(false);
      }));

    it(`work on a ${kind} for at most a second beside their successor, also without a network`, () =>
      simulate({ nodes: 3 }, async (cluster) => {
        const random = cluster.world.random.fork();
        const client = await cluster.connect();
        for (let round = 0; round < byTier(4, 20); round += 1) {
          const name = `h${round}`;
          let [hasSuccessor, besideMs] = [false, 0];
          if (kind === "job") await client.queue(name).add("job");
          const holder = await startHolder(
            cluster,
            kind,
            name,
            () => void (besideMs += hasSuccessor ? TICK_MS : 0),
          );
          const succeed = (): void => void (hasSuccessor = true);
          if (kind === "job") client.queue(name).work(succeed);
          else void client.withLock(name, succeed);
          await pause(random.below(4_000));
          if (round % 2 === 0)
            for (const to of cluster.machines.values())
              cluster.world.network.impair({ from: holder.machine, to, lane: null, delayMs: Infinity });
          // In the first rounds, each waking is too short for the lease to be lost within it.
          for (let ms = 30_000, times = 0; times < 8; ms = random.magnitude(1_100, 5_000), times += 1) {
            holder.process.suspend(ms);
            await pause(ms + (round < 2 ? 450 : random.magnitude(50, 2_000)));
          }
          await until("it is told", () => holder.signal?.aborted === true);
          expect(hasSuccessor).to.equal(true);
          expect(besideMs, `round ${round}`).to.be.at.most(1_000);
          holder.process.kill();
        }
      }));
  }
});
