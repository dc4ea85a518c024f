// In a move, `etcd` and `cluster` are etcd clients of the two sides, and `server` and `nodes` control their servers.
// A command's `said` is its output, and its `end` is its exit code, or null while it runs.
import { setTimeout as delay } from "node:timers/promises";
import type { Client } from "@raftkv/client";
import { KV, Lease } from "@raftkv/etcd";
import { Random, closeWithTest, seed, until } from "@raftkv/kit";
import { expect } from "chai";
import { needsEtcd, startMove } from "./move.js";
import type { Side } from "./side.js";

type Move = Awaited<ReturnType<typeof startMove>>;

const IMPORT_FLAGS = [[], ["--replace"], ["--from-prefix", "p/"], ["--from-prefix", "p/", "--replace"]];

/** Simulates etcd's clients, which put, delete and queue for a lock. Returns the function that stops them. */
function startEtcdClients(etcd: Side, random: Random): () => Promise<void> {
  const lockLeases: number[] = [];
  const actAtRandom = async (value: number): Promise<unknown> => {
    const key = `${random.pick(["p", "p", "p", "q"])}/${random.between(0, 12)}`;
    if (random.chance(0.5)) return etcd.put(key, String(value));
    if (random.chance(0.4)) return etcd.call(KV.DeleteRange, { key: Buffer.from(key) });
    if (lockLeases.length > 4) return etcd.call(Lease.LeaseRevoke, { ID: lockLeases.shift() ?? 0 });
    const ID = random.between(1e6, 1e9);
    lockLeases.push(ID);
    const lease = await etcd.call(Lease.LeaseGrant, { ID, TTL: 900 });
    return etcd.put(`p/lock/${ID}`, "", lease.ID);
  };
  const stop = new AbortController();
  const running = (async () => {
    for (let count = 0; !stop.signal.aborted; count += 1)
      await Promise.allSettled([actAtRandom(count), actAtRandom(-count), delay(15)]);
  })();
  const close = (): Promise<void> => {
    stop.abort();
    return running;
  };
  closeWithTest({ close });
  return close;
}

/** Launches an import that follows etcd. `current` is its latest process, because a fault may replace it. */
function launchImport(
  { etcd, launch, nodes, server }: Move,
  client: Client,
  flags: string[],
  random: Random,
) {
  let program = launch(...flags);
  const restartEtcd = () => server.restart();
  const killAndStartNode = async (): Promise<void> => {
    await nodes.kill("n1");
    await nodes.start("n1");
  };
  const killAndLaunchImport = async (): Promise<void> => {
    await program.close();
    program = launch(...flags);
  };
  const compactWhileImportIsFrozen = async (): Promise<void> => {
    program.child.kill("SIGSTOP");
    await server.restart();
    await etcd.call(KV.Compact, { revision: await etcd.put("p/0") });
    program.child.kill("SIGCONT");
  };
  const faults = [restartEtcd, killAndStartNode, killAndLaunchImport, compactWhileImportIsFrozen];
  const injectFaults = async (times: number): Promise<void> => {
    for (let left = times; left > 0; left -= 1) {
      await delay(random.between(0, 900));
      // A write outside the imported prefix must not stop the import.
      if (flags.includes("p/")) await client.put("neighbour", "");
      await random.pick(faults)();
    }
  };
  return { current: () => program, injectFaults, launchAnother: () => launch(...flags) };
}

/** Starts etcd, its clients, the cluster and an import. Resolves when the import follows again after five faults. */
async function followThroughFaults(random: Random) {
  const move = await startMove();
  const client = await move.nodes.connect();
  // Until its first checkpoint, a starting node records no client's name, by which a later run knows the import's writes.
  const checkpoint = await fetch(`http://${move.nodes.endpoint("n1")}/v1/admin/checkpoint`, {
    method: "POST",
  });
  expect(checkpoint.status).to.equal(200);
  const flags = random.pick(IMPORT_FLAGS);
  await move.etcd.put("p/withdrawn");
  const stopEtcdClients = startEtcdClients(move.etcd, random.fork());
  const importer = launchImport(move, client, flags, random);
  await importer.injectFaults(5);
  const program = importer.current();
  await program.printed(/following/);
  expect(program.end, program.said).to.equal(null);
  return { move, client, importer, stopEtcdClients };
}

/** Deletes every third of twelve keys, and puts the others. Returns each change's revision, or none for a deletion. */
async function writeToCluster(client: Client): Promise<Map<string, number | undefined>> {
  const revisions = new Map<string, number | undefined>();
  for (let at = 0; at < 12; at += 1) {
    const key = `p/${at}`;
    if (at % 3 < 2) revisions.set(key, (await client.put(key, "moved")).revision);
    else if ((await client.delete(key)).deleted > 0) revisions.set(key, undefined);
  }
  return revisions;
}

async function expectEqualKeysAndLockQueues({ cluster, etcd }: Move): Promise<void> {
  expect(await cluster.keys("p/")).to.deep.equal(await etcd.keys("p/"));
  expect(await cluster.byAge("p/lock/")).to.deep.equal(await etcd.byAge("p/lock/"));
}

async function grantedTtlOf(etcd: Side, key: string): Promise<number> {
  const [kv] = (await etcd.call(KV.Range, { key: Buffer.from(key) })).kvs;
  return (await etcd.call(Lease.LeaseTimeToLive, { ID: kv?.lease ?? 0 })).grantedTTL;
}

/** Changes the cluster, exports it back while etcd restarts, and compares the two sides. */
async function expectWayBack(move: Move, client: Client, random: Random): Promise<void> {
  const { etcd, run, server } = move;
  // A lease that had ended in etcd is copied with a few seconds, and would expire on one side before the other.
  await until("the short leases have expired", async () =>
    (await client.leases()).every(({ ttlMs }) => ttlMs === 900_000),
  );
  await client.delete("p/withdrawn");
  await client.put("p/native", "", { lease: await client.lease({ ttlSeconds: 700 }) });
  await client.put("session", "v", { ttlSeconds: 5_000 });
  await client.put("short", "v", { ttlSeconds: 2 });
  await client.stream("t").append([{ body: "record" }]);

  const beforeRefusals = await etcd.contents();
  expect((await run("export --to-etcd ETCD")).said).to.contain("NOT_EMPTY");
  expect((await run("export typo/ --prefix --to-etcd ETCD --replace --partial")).end).to.equal(2);
  expect(await etcd.contents()).to.deep.equal(beforeRefusals);

  const sessionSeconds = async (): Promise<number> =>
    ((await client.timeToLive("session"))?.remainingMs ?? 0) / 1_000;
  const secondsBefore = await sessionSeconds();
  const [exported] = await Promise.all([
    run("export --to-etcd ETCD --replace --partial"),
    delay(random.between(0, 100)).then(() => server.restart()),
  ]);
  expect(exported.said).to.match(/left out 1 stream.*both sides \w+ equal/s);
  await expectEqualKeysAndLockQueues(move);
  expect(await grantedTtlOf(etcd, "p/native")).to.equal(700);
  expect(await grantedTtlOf(etcd, "session")).to.be.within((await sessionSeconds()) - 1, secondsBefore + 1);
  await until("the short key expires in etcd", async () => String(await etcd.byAge("s")) === "session");
}

describe("a move from a real etcd and back, while either side or the import restarts (E8)", () => {
  needsEtcd();

  it("ends with equal keys, values, order and expiry", async () => {
    const random = new Random(seed());
    const { client, importer, move, stopEtcdClients } = await followThroughFaults(random);

    await stopEtcdClients();
    const program = importer.current();
    program.child.kill("SIGINT");
    expect(await program.ended(), program.said).to.equal(0);
    await expectEqualKeysAndLockQueues(move);

    await expectWayBack(move, client, random);
  });

  it("reverses no write of a program that has switched early", async () => {
    const random = new Random(seed());
    const { client, importer, move, stopEtcdClients } = await followThroughFaults(random);

    if (random.chance(0.3)) await importer.current().close();
    const revisions = await writeToCluster(client);
    await importer.injectFaults(2);
    await importer.current().ended();
    await importer.launchAnother().printed(/OTHER_WRITER/);
    await stopEtcdClients();
    for (const [key, revision] of revisions)
      expect((await client.get(key))?.modRevision, key).to.equal(revision);

    await expectWayBack(move, client, random);
  });
});
