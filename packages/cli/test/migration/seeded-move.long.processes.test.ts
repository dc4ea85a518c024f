// `launch` starts an import that follows etcd, called `program`. Its `close` is a SIGKILL, `said` is its output, and
// `end` is its exit code, or null while it runs. `server` is the etcd process.
import { setTimeout as delay } from "node:timers/promises";
import { KV, Lease } from "@raftkv/etcd";
import { Random, closeWithTest, seed, until } from "@raftkv/kit";
import { expect } from "chai";
import { needsEtcd, startMove } from "./move.js";
import type { Side } from "./side.js";

/** Simulates etcd's clients, which put, delete and queue for a lock. Returns the function that stops them. */
function startPrograms(etcd: Side, random: Random): () => Promise<void> {
  const stop = new AbortController();
  const held: number[] = [];
  const act = async (count: number): Promise<unknown> => {
    const key = `${random.pick(["p", "p", "p", "q"])}/${random.between(0, 12)}`;
    if (random.chance(0.5)) return etcd.put(key, String(count));
    if (random.chance(0.4)) return etcd.call(KV.DeleteRange, { key: Buffer.from(key) });
    if (held.length > 4) return etcd.call(Lease.LeaseRevoke, { ID: held.shift() ?? 0 });
    const ID = random.between(1e6, 1e9);
    held.push(ID);
    return etcd.put(`p/lock/${ID}`, "", (await etcd.call(Lease.LeaseGrant, { ID, TTL: 900 })).ID);
  };
  const running = (async () => {
    for (let count = 0; !stop.signal.aborted; count += 1)
      await Promise.allSettled([act(count), act(-count), delay(15)]);
  })();
  const close = (): Promise<void> => (stop.abort(), running);
  closeWithTest({ close });
  return close;
}

/**
 * Migrates from etcd to the cluster under random faults, and then exports back to etcd. With `isEarly`, a client
 * switches to the cluster before the import has finished, and the import must stop without undoing its writes.
 */
async function moveAndReturn(random: Random, isEarly: boolean): Promise<void> {
  const { cluster, etcd, launch, nodes, run, server } = await startMove();
  const client = await nodes.connect();
  const flags = random.pick([
    [],
    ["--replace"],
    ["--from-prefix", "p/"],
    ["--from-prefix", "p/", "--replace"],
  ]);
  await etcd.put("p/withdrawn");
  const stopPrograms = startPrograms(etcd, random.fork());
  let program = launch(...flags);
  const faults = [
    () => server.restart(),
    () => nodes.kill("n1").then(() => nodes.start("n1")),
    () => program.close().then(() => (program = launch(...flags))),
    async () => {
      program.child.kill("SIGSTOP");
      await server.restart();
      await etcd.call(KV.Compact, { revision: await etcd.put("p/0") });
      program.child.kill("SIGCONT");
    },
  ];
  const injectFaults = async (times: number): Promise<void> => {
    for (let left = times; left > 0; left -= 1) {
      await delay(random.between(0, 900));
      if (flags.includes("p/")) await client.put("neighbour", "");
      await random.pick(faults)();
    }
  };
  await injectFaults(5);
  await program.printed(/following/);
  expect(program.end, program.said).to.equal(null);

  if (isEarly) {
    if (random.chance(0.3)) await program.close();
    const acknowledged = new Map<string, number | undefined>();
    for (let at = 0; at < 12; at += 1) {
      const key = `p/${at}`;
      if (at % 3 < 2) acknowledged.set(key, (await client.put(key, "moved")).revision);
      else if ((await client.delete(key)).deleted > 0) acknowledged.set(key, undefined);
    }
    await injectFaults(2);
    await program.ended();
    await launch(...flags).printed(/OTHER_WRITER/);
    await stopPrograms();
    for (const [key, revision] of acknowledged)
      expect((await client.get(key))?.modRevision, key).to.equal(revision);
  } else {
    await stopPrograms();
    program.child.kill("SIGINT");
    expect(await program.ended(), program.said).to.equal(0);
    expect(await cluster.keys("p/")).to.deep.equal(await etcd.keys("p/"));
    expect(await cluster.byAge("p/lock/")).to.deep.equal(await etcd.byAge("p/lock/"));
  }

  // The way back: change the cluster, then export it to etcd while etcd restarts.
  await client.delete("p/withdrawn");
  await client.put("p/native", "", { lease: await client.lease({ ttlSeconds: 700 }) });
  await client.put("session", "v", { ttlSeconds: 5_000 });
  await client.put("short", "v", { ttlSeconds: 2 });
  await client.stream("t").append([{ body: "record" }]);
  const before = await etcd.contents();
  expect((await run("export --to-etcd ETCD")).said).to.contain("NOT_EMPTY");
  expect((await run("export typo/ --prefix --to-etcd ETCD --replace")).end).to.equal(2);
  expect(await etcd.contents()).to.deep.equal(before);
  const leftSeconds = async (): Promise<number> =>
    ((await client.timeToLive("session"))?.remainingMs ?? 0) / 1_000;
  const most = await leftSeconds();
  const [back] = await Promise.all([
    run("export --to-etcd ETCD --replace"),
    delay(random.between(0, 100)).then(() => server.restart()),
  ]);
  expect(back.said).to.match(/left out 1 stream.*both sides \w+ equal/s);
  expect(await etcd.keys("p/")).to.deep.equal(await cluster.keys("p/"));
  expect(await etcd.byAge("p/lock/")).to.deep.equal(await cluster.byAge("p/lock/"));
  const ttlOf = async (key: string): Promise<number> => {
    const [kv] = (await etcd.call(KV.Range, { key: Buffer.from(key) })).kvs;
    return (await etcd.call(Lease.LeaseTimeToLive, { ID: kv?.lease ?? 0 })).grantedTTL;
  };
  expect(await ttlOf("p/native")).to.equal(700);
  expect(await ttlOf("session")).to.be.within((await leftSeconds()) - 1, most + 1);
  await until("the short key expires in etcd", async () => String(await etcd.byAge("s")) === "session");
}

describe("a move from a real etcd and back, while either side or the import restarts (E8)", () => {
  needsEtcd();

  it("ends with equal keys, values, order and expiry", async () => {
    await moveAndReturn(new Random(seed()), false);
  });

  it("reverses no write of a program that has switched early", async () => {
    await moveAndReturn(new Random(seed()), true);
  });
});
