import type { Client, RaftKvError } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { addBalancer, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";

const LARGE = "x".repeat(20_000);
const COUNT = 30;
/** The large values then need 4 s, which is twice the time to live of the locks. */
const THIN_BYTES_PER_MS = 150;
const SHORT = { ttlSeconds: 2 };
const ROOT = { user: "root", password: "a long password" };
const TEAM = { user: "team", password: "a long password" };

const each = (call: (at: number) => Promise<unknown>) =>
  Promise.allSettled(Array.from({ length: COUNT }, (_, at) => call(at)));

/** Each kind fills the connection of the client that it is given. `stock` stores what they read. */
const TRAFFIC: Record<string, (client: Client) => Promise<unknown>> = {
  puts: (client) => each(() => client.put("written", LARGE)),
  appends: (client) => each(() => client.stream("appended").append([{ body: LARGE }])),
  gets: (client) => each((at) => client.get(`large/${at}`)),
  "gets that time out": (client) => each((at) => client.get(`large/${at}`, { timeoutMs: 200 })),
  "gets that are aborted": (client) => {
    const caller = new AbortController();
    void pause(200).then(() => caller.abort());
    return each((at) => client.get(`large/${at}`, { signal: caller.signal }));
  },
  ranges: (client) => each((at) => client.getRange({ start: `large/${at}`, end: `large/${at}!` })),
  "small writes with large replies": (client) =>
    each((at) => client.delete(`doomed/${at}`, { previous: true })),
  "a watch": (client) =>
    Promise.all(
      Array.from({ length: COUNT }, async (_, at) => {
        for await (const _event of client.watch(`large/${at}`, { fromRevision: 1 })) return;
      }),
    ),
  "a stream's records": (client) =>
    each(async () => client.stream("log").read({ limit: 1 })[Symbol.asyncIterator]().next()),
};

async function stock(client: Client): Promise<void> {
  await each((at) => Promise.all([client.put(`large/${at}`, LARGE), client.put(`doomed/${at}`, LARGE)]));
  await client.stream("log").append([{ body: LARGE }]);
}

async function addUsers({ auth, quotas }: Client, connections: number | null = null): Promise<void> {
  await auth.addRole("all");
  await auth.allow("all", "readwrite", { prefix: "" });
  for (const { user, password } of [ROOT, TEAM]) {
    await auth.addUser(user, password);
    await auth.grant(user, user === ROOT.user ? "root" : "all");
  }
  if (connections !== null) await quotas.set({ user: TEAM.user }, { connections });
  await auth.enable();
}

/** Returns a function that counts the connections that the clients have dialed since, and those that are open. */
function watchSockets({ driver, world }: SimulatedCluster): () => { dialed: number; open: number } {
  const { sockets } = world.network;
  const add = sockets.add.bind(sockets);
  const seen = new Set<typeof sockets extends Set<infer Socket> ? Socket : never>();
  sockets.add = (socket) => (socket.owner === driver && !socket.destroyed && seen.add(socket), add(socket));
  return () => ({ dialed: seen.size, open: [...seen].filter(({ destroyed }) => !destroyed).length });
}

/** Returns the list of the hellos, which grows with each connection that a client opens. */
function watchHellos({ driver, world }: SimulatedCluster): string[] {
  const [{ sockets }, hellos] = [world.network, [] as string[]];
  const add = sockets.add.bind(sockets);
  sockets.add = (socket) => {
    const write = socket.write.bind(socket);
    if (socket.owner === driver)
      socket.write = (bytes, ...rest) => {
        hellos.push(...(/holder-\d+/.exec(String(bytes.slice(0, 500))) ?? []));
        return write(bytes, ...rest);
      };
    return add(socket);
  };
  return hellos;
}

describe("a lock's holder on a thin link (C5)", () => {
  for (const path of ["directly", "behind a balancer"])
    for (const login of ["without a login", "with a login", "with a password that is not needed yet"])
      it(`keeps its lock beside each kind of its own traffic, ${path}, ${login}${login.includes(path === "directly" ? "not needed" : "with a login") ? "" : " @long"}`, () =>
        simulate({}, async (cluster) => {
          const operator = await cluster.connect();
          await stock(operator);
          if (login === "with a login") await addUsers(operator);
          await operator.close();
          const endpoints = path === "directly" ? cluster.endpoints : [addBalancer(cluster)];
          if (path !== "directly") for (const name of cluster.names) cluster.cut("driver", name);
          cluster.thinOut(THIN_BYTES_PER_MS);
          const hellos = watchHellos(cluster);
          const holders = Object.entries(TRAFFIC).map(async ([name, fill], at) => {
            const clientName = `holder-${at}`;
            const dials = (): number => hellos.filter((hello) => hello === clientName).length;
            const holder = await cluster.connect({
              clientName,
              endpoints,
              timeoutMs: 60_000,
              ...(login !== "without a login" && TEAM),
            });
            const lock = await holder.lock(name, SHORT);
            await pause(500);
            const dialsBefore = dials();
            await Promise.all([fill(holder), pause(4_000)]);
            expect(dials(), `${name} made a renewal late`).to.be.above(dialsBefore);
            expect(lock.signal.reason, name).to.equal(undefined);
          });
          await Promise.all(holders);
        }));

  for (const name of ["puts", "gets"])
    it(`learns behind large ${name} that its lock was taken away (C23)`, () =>
      simulate({ nodes: 1 }, async (cluster) => {
        const [client, operator] = [await cluster.connect({ timeoutMs: 60_000 }), await cluster.connect()];
        await stock(operator);
        const lock = await client.lock("job", SHORT);
        await operator.delete(lock.key);
        cluster.thinOut(THIN_BYTES_PER_MS);
        const bulk = TRAFFIC[name]?.(client);
        await pause(1_500);
        expect(String(lock.signal.reason)).to.contain("deleted or overwritten");
        await bulk;
      }));

  for (const connections of [1, 2])
    it(`${connections === 1 ? "is told of the quota that costs it" : "keeps"} its lock if its user may have ${connections}`, () =>
      simulate({ nodes: 1 }, async (cluster) => {
        const operator = await cluster.connect();
        await stock(operator);
        await addUsers(operator, connections);
        const holder = await cluster.connect({ ...TEAM, timeoutMs: 60_000 });
        const lock = await holder.lock("job", SHORT);
        cluster.thinOut(THIN_BYTES_PER_MS);
        await TRAFFIC["gets"]?.(holder);
        const loss = (lock.signal.reason as RaftKvError | undefined)?.message ?? "none";
        expect(loss).to.match(
          connections === 1 ? /not kept alive.*"team" has a quota of 1 connections/ : /^none$/,
        );
        expect(await holder.get("nothing")).to.equal(null);
      }));
});

describe("the second connection of a late renewal (C5)", () => {
  it("is dialed once while the cluster is slow, and closed after that", () =>
    simulate({}, async (cluster) => {
      const lease = await (await cluster.connect()).lease({ ttlSeconds: 3 });
      const sockets = watchSockets(cluster);
      await pause(5_000);
      expect(sockets().dialed).to.equal(0);
      const { network } = cluster.world;
      const ends = cluster.names.map((name) =>
        network.impair({ from: cluster.machine(name), to: cluster.driver.machine, lane: null, delayMs: 400 }),
      );
      await pause(30_000);
      for (const end of ends) end();
      await pause(15_000);
      expect(sockets().dialed).to.be.within(1, 3);
      expect([sockets().open, lease.signal.aborted]).to.deep.equal([0, false]);
    }));

  it("closes once the first answers in time again, but stays on a link that is slow again and again", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const client = await cluster.connect();
      for (const name of ["a", "b"]) await client.lock(name, { ttlSeconds: 3 });
      const sockets = watchSockets(cluster);
      const slow = { from: cluster.machine("n1"), to: cluster.driver.machine, lane: null, delayMs: 400 };
      const openAfterStall = async (): Promise<number> => {
        const end = cluster.world.network.impair(slow);
        await pause(1_500);
        end();
        await pause(2_500);
        return sockets().open;
      };
      const open = [];
      for (let stall = 0; stall < 6; stall += 1) open.push(await openAfterStall());
      expect(open).to.deep.equal([0, 0, 1, 1, 1, 1]);
      expect(sockets().dialed).to.equal(3);
      await pause(60_000);
      expect(await openAfterStall()).to.equal(0);
    }));

  it("is not blamed for a later loss once its quota has room", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      await addUsers(await cluster.connect(), 1);
      const [operator, holder] = [await cluster.connect(ROOT), await cluster.connect(TEAM)];
      const lease = await holder.lease({ ttlSeconds: 3 });
      const sockets = watchSockets(cluster);
      const slow = { from: cluster.machine("n1"), to: cluster.driver.machine, lane: null, delayMs: 400 };
      cluster.world.network.impair(slow);
      await pause(5_000);
      expect(sockets().dialed).to.be.above(0);
      await operator.quotas.remove({ user: TEAM.user });
      await pause(5_000);
      cluster.cut("driver", "n1");
      await until("the lease is lost", () => lease.signal.aborted);
      expect(String(lease.signal.reason)).to.contain("not kept alive").and.not.to.contain("quota");
    }));

  it("does not take the one place that a quota leaves when the first connection breaks", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const operator = await cluster.connect();
      await addUsers(operator, 1);
      await operator.close();
      const { network } = cluster.world;
      const holder = await cluster.connect(TEAM);
      const lock = await holder.lock("job");
      const slow = { from: cluster.machine("n1"), to: cluster.driver.machine, lane: null, delayMs: 600 };
      // Both connections would dial again at once, and either may be the faster.
      for (let round = 0; round < 6; round += 1) {
        const end = network.impair(slow);
        await pause(7_000);
        end();
        for (const socket of network.sockets) if (socket.owner === cluster.driver) socket.destroy();
        await pause(1_000);
        await holder.put("key", "");
      }
      expect(lock.signal.reason).to.equal(undefined);
    }));

  it("does not take the one place that a quota leaves at the next leader", () =>
    simulate({ nodes: 5 }, async (cluster, leader) => {
      await addUsers(await cluster.connect(), 1);
      const holder = await cluster.connect(TEAM);
      const lock = await holder.lock("job");
      const sockets = watchSockets(cluster);
      const slow = {
        from: cluster.machine(leader.name),
        to: cluster.driver.machine,
        lane: null,
        delayMs: 700,
      };
      cluster.world.network.impair(slow);
      await until("the second connection has its standby", () => sockets().dialed >= 2);
      await pause(500);
      cluster.kill(leader.name);
      await pause(4_000);
      await holder.put("key", "");
      await pause(10_000);
      expect(lock.signal.reason).to.equal(undefined);
    }));
});
