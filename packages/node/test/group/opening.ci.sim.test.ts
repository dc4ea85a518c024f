// A new cluster serves nobody until it has its first entries. Each trial wipes all disks, starts the nodes, and cuts one
// node's power when the leader has applied a given number of entries.
import { byTier, codeOf, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { Op, loginRequest } from "@raftkv/protocol";
import type { AuthChange } from "@raftkv/protocol";
import { expect } from "chai";
import { AUTO, SLOWLY, allVote, probe, restartEmpty } from "../support/auto-cluster.js";
import { SHORT_PERIODS, backedUp, linesLike } from "../support/simulated-backup.js";
import { asProtocol, ask } from "../support/simulated.js";

const CLOSELY = { everyMs: 0.1, limitMs: 60_000 };
const ANONYMOUS_REQUESTS = [
  ["GET /kv/?prefix"],
  ["GET /kv/?prefix&consistency=serializable"],
  ["PUT /kv/key", "value"],
  ["GET /v1/snapshot"],
  ["POST /v3/kv/range", '{"key":"a2V5","serializable":true}'],
  ["POST /v3/kv/put", '{"key":"a2V5"}'],
  ["POST /v3/auth/role/add", '{"name":"mine"}'],
  ["POST /v3/cluster/member/add", '{"peerURLs":["http://10.9.9.9:1"],"isLearner":true}'],
] as const;

function configureAll(cluster: SimulatedCluster, initialAuth: boolean): void {
  for (const name of cluster.names) cluster.configure(name, { initialAuth });
}

function firstLeader(cluster: SimulatedCluster): Promise<string> {
  const leader = async () => (await cluster.statuses()).find(({ role }) => role === "leader")?.name ?? null;
  return until("a node leads", leader, { ...CLOSELY, everyMs: 0.5 });
}

/** Cuts the power of the leader or of another node, once the leader has applied `index`. Returns that node. */
async function cutPowerAt(cluster: SimulatedCluster, leader: string, index: number, isLeader: boolean) {
  await until("it is applied", async () => (await cluster.status(leader)).appliedIndex >= index, CLOSELY);
  const victim = isLeader ? leader : (cluster.others(leader)[0] ?? leader);
  cluster.machine(victim).losePower();
  return victim;
}

/** Sends all kinds of request to all nodes without a login. The returned function ends that, and lists the served ones. */
function keepAsking(cluster: SimulatedCluster): () => Promise<string[]> {
  const served = new Set<string>();
  const over = new AbortController();
  const repeat = async (what: string, isServed: () => Promise<boolean>): Promise<void> => {
    for (let pauseMs = 0.5; !over.signal.aborted; pauseMs *= 1.5) {
      // A machine without power never answers, so nobody waits for that.
      isServed().then(
        (isIt) => isIt && served.add(what),
        () => undefined,
      );
      await pause(Math.min(pauseMs, 300));
    }
  };
  const loops = cluster.names.flatMap((name) => [
    ...ANONYMOUS_REQUESTS.map(([line, body]) =>
      repeat(line, async () => (await cluster.request(name, line, {}, body)).status < 300),
    ),
    repeat("a hash", async () =>
      (await cluster.page(name, "/v1/status?hash=true")).text.includes('"hash":"'),
    ),
    repeat("a login", async () => {
      const reply = await ask(cluster, name, loginRequest(1, 0, { kind: "connection" }));
      return reply.op === Op.login && !reply.enabled;
    }),
    repeat("a native put", async () => {
      const client = await cluster.connect({
        endpoints: [cluster.endpoint(name)],
        sessions: false,
        timeoutMs: 300,
      });
      return Boolean(await client.put("key", "value").finally(() => void client.close()));
    }),
  ]);
  return async () => {
    over.abort();
    await Promise.all([...loops, pause(500)]);
    return [...served];
  };
}

async function usersAt(cluster: SimulatedCluster, name: string): Promise<unknown> {
  await until(
    `${name} is ready`,
    async () => (await probe(cluster, name, "/ready")).startsWith("200"),
    SLOWLY,
  );
  return cluster.inNode(name, (_node, service) => {
    const users = service.data()?.machine.users;
    const all = [...(users?.all() ?? [])].map(({ name: user, roles, secret }) => [
      user,
      roles,
      secret.hash.length,
    ]);
    return JSON.parse(JSON.stringify({ enabled: users?.enabled, all })) as unknown;
  });
}

const CLOSED = { enabled: true, all: [["root", ["root"], 0]] };
const OPEN = { enabled: false, all: [] };

describe("a cluster that is founded with --initial-auth (A12)", () => {
  it("would serve every kind of request that these tests send, if it were open", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const stop = keepAsking(cluster);
      await pause(200);
      expect(await stop()).to.have.members([
        ...ANONYMOUS_REQUESTS.map(([line]) => line),
        "a hash",
        "a login",
        "a native put",
      ]);
    }));

  const shapes = [
    { what: "its leader", nodes: 3, witnesses: 0, isLeader: true },
    { what: "a follower", nodes: 3, witnesses: 0, isLeader: false },
    { what: "its only node", nodes: 1, witnesses: 0, isLeader: true },
    { what: "its leader, beside a witness", nodes: 3, witnesses: 1, isLeader: true },
  ];
  for (const { isLeader, nodes, what, witnesses } of shapes)
    it(`serves no request before it has its users, at whichever entry it loses ${what}`, () =>
      simulate({ nodes, witnesses }, async (cluster) => {
        configureAll(cluster, true);
        const withData = cluster.names.slice(0, nodes - witnesses);
        for (let index = 0; index <= 5; index += 1) {
          restartEmpty(cluster, ...cluster.names);
          const leader = await firstLeader(cluster);
          const stop = keepAsking(cluster);
          const victim = await cutPowerAt(cluster, leader, index, isLeader);
          // Three full members go on without the victim.
          if (withData.length === 3)
            for (const name of cluster.others(victim))
              expect(await usersAt(cluster, name)).to.deep.equal(CLOSED);
          await cluster.start();
          for (const name of withData) expect(await usersAt(cluster, name)).to.deep.equal(CLOSED);
          expect(await stop(), `at index ${index}`).to.deep.equal([]);
        }
      }));

  it("is not founded until all founders agree", () =>
    simulate({ nodes: 3 }, async (cluster) => {
      cluster.configure("n2", { initialAuth: true });
      restartEmpty(cluster, ...cluster.names);
      await pause(10_000);
      expect((await cluster.statuses()).map(({ clusterId }) => clusterId)).to.deep.equal([null, null, null]);
      expect(linesLike(cluster, /only one of n\d and n\d has --initial-auth/)).to.be.above(0);
      configureAll(cluster, true);
      for (const name of ["n1", "n3"]) await cluster.stop(name);
      await cluster.start();
      expect(await usersAt(cluster, "n1")).to.deep.equal(CLOSED);
    }));

  it("stays open after `auth disable`, through restarts and the replacement of a member", () =>
    simulate({ nodes: 3, settings: { ...AUTO, initialAuth: true } }, async (cluster) => {
      await allVote(cluster);
      await asProtocol(cluster, "n1", (connection, { auth }) =>
        connection.as(auth.own).changeAuth({ kind: "disable" }),
      );
      for (const name of cluster.names) cluster.machine(name).losePower();
      await cluster.start();
      restartEmpty(cluster, "n2");
      await allVote(cluster);
      for (const name of cluster.names)
        expect(await usersAt(cluster, name)).to.deep.equal({ ...CLOSED, enabled: false });
    }));
});

describe("a cluster that was founded without --initial-auth (A12)", () => {
  it("stays open, although it is empty, when its nodes get the setting and one is replaced", () =>
    simulate({ nodes: 3, settings: AUTO }, async (cluster) => {
      configureAll(cluster, true);
      for (const name of cluster.names) cluster.kill(name);
      await cluster.start();
      restartEmpty(cluster, "n2");
      await allVote(cluster);
      const client = await cluster.connect();
      await client.members.transferLeadership({ to: "n2" });
      await client.close();
      await cluster.settled();
      for (const name of cluster.names) expect(await usersAt(cluster, name)).to.deep.equal(OPEN);
    }));
});

describe("an open cluster's backup that is restored with --initial-auth (A12)", () => {
  const settings = { ...SHORT_PERIODS, ...AUTO, autoRestore: true };
  const change = (cluster: SimulatedCluster, what: AuthChange) =>
    asProtocol(cluster, "n1", (connection, { auth }) => connection.as(auth.own).changeAuth(what));
  const restore = async (cluster: SimulatedCluster): Promise<void> => {
    const client = await cluster.connect();
    await client.put("secret", "value");
    await client.close();
    await backedUp(cluster);
    configureAll(cluster, true);
    restartEmpty(cluster, ...cluster.names);
  };

  it("serves no request before it is closed, at whichever entry it loses its leader", () =>
    simulate({ nodes: 3, settings }, async (cluster) => {
      await restore(cluster);
      const { appliedIndex } = await cluster.status(await firstLeader(cluster));
      cluster.backup.bucket.impair({ kind: "fails", hits: ({ kind }) => kind === "put" });
      for (let step = 0; step <= 5; step += byTier(2, 1)) {
        restartEmpty(cluster, ...cluster.names);
        const leader = await firstLeader(cluster);
        const stop = keepAsking(cluster);
        await cutPowerAt(cluster, leader, appliedIndex + Math.min(step, 4), true);
        await cluster.start();
        for (const name of cluster.names) expect(await usersAt(cluster, name)).to.deep.equal(CLOSED);
        expect(await stop(), `at step ${step}`).to.deep.equal([]);
      }
    }));

  for (const [what, users] of Object.entries({
    "another user": ["ann"],
    "a root without its role": ["root"],
    "a root that was never needed": ["root", "root"],
  }))
    it(`is closed once if it has ${what}`, () =>
      simulate({ nodes: 1, settings }, async (cluster) => {
        const [name = "", role] = users;
        await change(cluster, { kind: "userAdd", name, password: Buffer.from("secret") });
        if (role !== undefined) await change(cluster, { kind: "userGrant", name, role });
        await restore(cluster);
        expect(await usersAt(cluster, "n1")).to.include({ enabled: true });
        await change(cluster, { kind: "disable" });
        await cluster.stop("n1");
        await cluster.start();
        expect(await usersAt(cluster, "n1")).to.include({ enabled: false });
      }));

  it("is closed also if it had begun closed, and was opened by `auth disable`", () =>
    simulate({ nodes: 1, settings: { ...settings, initialAuth: true } }, async (cluster) => {
      await allVote(cluster);
      await change(cluster, { kind: "disable" });
      await restore(cluster);
      expect(await usersAt(cluster, "n1")).to.deep.equal(CLOSED);
    }));
});

describe("a cluster that is restored from one backup again and again (B9)", () => {
  const settings = { ...SHORT_PERIODS, ...AUTO, autoRestore: true };

  it("gives out no revision twice, at whichever entry it loses its leader", () =>
    simulate({ nodes: 3, settings }, async (cluster) => {
      const first = await cluster.connect();
      const { revision: kept } = await first.put("kept", "value");
      await backedUp(cluster);
      const { appliedIndex } = await cluster.settled();
      // No later write reaches the backup, so no restore can know of it.
      cluster.backup.bucket.impair({ kind: "fails", hits: ({ kind }) => kind === "put" });
      let { revision: highest } = await first.put("lost", "value");
      await first.close();
      for (let step = 0; step < byTier(4, 8); step += 1) {
        restartEmpty(cluster, ...cluster.names);
        const leader = await firstLeader(cluster);
        const eager = await cluster.connect({ sessions: false, timeoutMs: 60_000 });
        const early = eager.put("early", "value").catch(() => null);
        await cutPowerAt(cluster, leader, appliedIndex + step, true);
        await cluster.start();
        // The first client may not know yet that its connection went down with the power.
        const client = await cluster.connect({ timeoutMs: 60_000 });
        const revisions = [(await early)?.revision ?? Infinity, (await client.put("late", "value")).revision];
        expect(Math.min(...revisions), `at step ${step}`).to.be.above(highest);
        expect(await codeOf(client.get("kept", { revision: kept + 1 }))).to.equal("COMPACTED");
        highest = (await client.put("last", "value")).revision;
        await Promise.all([eager.close(), client.close()]);
      }
    }));

  it("tells the clients that have waited for it of its leader", () =>
    simulate({ nodes: 3, settings }, async (cluster) => {
      const first = await cluster.connect();
      await first.put("kept", "value");
      await backedUp(cluster);
      await first.close();
      // Slow links between the members make the opening last until the clients have connected.
      for (const from of cluster.names)
        for (const to of cluster.others(from).map((name) => cluster.machine(name)))
          cluster.world.network.impair({ from: cluster.machine(from), to, lane: null, delayMs: 30 });
      restartEmpty(cluster, ...cluster.names);
      const clients = [await cluster.connect({ timeoutMs: 3_000 })];
      const leader = await firstLeader(cluster);
      clients.push(await cluster.connect({ timeoutMs: 3_000, endpoints: [cluster.endpoint(leader)] }));
      await allVote(cluster);
      const mirrors = await Promise.all(clients.map((client) => client.mirror({ prefix: "" })));
      await pause(10_000);
      expect(mirrors.map(({ connected, size }) => [connected, size])).to.deep.equal([
        [true, 1],
        [true, 1],
      ]);
    }));
});
