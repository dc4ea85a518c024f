// This program exercises the npm package etcd3. See ../main.ts for how it is run.
const events = require("node:events");
const { Etcd3 } = require("etcd3");

const hosts = process.argv[2].split(",");
const say = (what, value) => process.stdout.write(`${what}: ${JSON.stringify(value)}\n`);
const failureOf = (promise) => promise.then(() => "none").catch((error) => error.constructor.name);

async function keys(client) {
  const space = client.namespace("kv/");
  for (const name of ["c", "a", "b"]) await space.put(name).value(name);
  say("previous", String((await space.put("a").value("z").getPrevious()).value));
  say("all", await space.getAll().strings());
  say("by value", await space.getAll().sort("Value", "Descend").limit(2).keys());
  say("count", await space.getAll().count());
  for (let round = 0; round < 2; round += 1) {
    const swap = space.if("b", "Value", "==", "b").then(space.put("b").value("swapped"));
    const { header, succeeded } = await swap.else(space.get("b")).commit();
    say("swap", [succeeded, header.revision]);
  }
  say("touch of nothing", await failureOf(space.put("none").touch()));
  say("deleted", (await space.delete().all()).deleted);
}

async function leases(client) {
  const lease = client.lease(60);
  await lease.put("lease/a").value("1");
  say("kept alive", (await lease.keepaliveOnce()).TTL);
  await lease.revoke();
  say("after the revoke", await client.get("lease/a").string());
  const watcher = await client.watch().key("lease/b").create();
  const expired = events.once(watcher, "delete");
  await client.lease(5, { autoKeepAlive: false }).put("lease/b").value("1");
  say("expired", String((await expired)[0].key));
  await watcher.cancel();
}

async function locks(client) {
  const lock = await client.lock("lock").ttl(60).acquire();
  say("while it is held", await failureOf(client.lock("lock").acquire()));
  await lock.release();
  say("after the release", await client.lock("lock").do(() => "held"));
  const add = () =>
    client
      .stm({ retries: 100 })
      .transact(async (tx) => tx.put("count").value(Number(await tx.get("count").string()) + 1));
  await Promise.all(Array.from({ length: 8 }, add));
  say("counted", await client.get("count").number());
}

async function election(client) {
  const first = client.election("vote", 60).campaign("one");
  await first.wait();
  const observer = await client.election("vote", 60).observe();
  say("leads", observer.leader());
  const second = client.election("vote", 60).campaign("two");
  const elected = second.wait();
  await first.resign();
  await elected;
  while (observer.leader() !== "two") await events.once(observer, "change");
  say("leads", await client.election("vote").leader());
  await observer.cancel();
  await second.resign();
}

async function failover(client) {
  const survivor = new Etcd3({ hosts: hosts[2] });
  const watcher = await client.watch().prefix("over/").create();
  watcher.on("put", ({ key, value }) => say("put", `${key}=${value}`));
  const first = events.once(watcher, "put");
  await survivor.put("over/a").value("1");
  await first;
  process.stdout.write("kill the leader\n");
  await events.once(process.stdin, "data");
  const deleted = events.once(watcher, "delete");
  await survivor.put("over/a").value("2");
  await survivor.delete().key("over/a");
  say("delete", String((await deleted)[0].key));
}

async function main() {
  const client = new Etcd3({ hosts });
  for (const part of [keys, leases, locks, election]) await part(client);
  say("members", (await client.cluster.memberList({})).members.length);
  await failover(new Etcd3({ hosts }));
  // Exit explicitly, because the clients would keep dialling the killed member.
  process.stdout.write("", () => process.exit(0));
}

void main();
