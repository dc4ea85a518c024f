import { writeFileSync } from "node:fs";
import { Auth, KV, Lease } from "@raftkv/etcd";
import { codeOf, temporaryDirectory, until } from "@raftkv/kit";
import { expect } from "chai";
import { needsEtcd, startMove } from "./move.js";
import type { Side } from "./side.js";

// `etcd` and `cluster` are clients of the source and the target, and `server` controls the etcd process. `launch`
// starts an import with --follow, always on the same state file, and `follow` also waits until it is following. A
// program's `end` is null while it runs, and 5 after a refusal. `byAge` lists the keys in the order of their creation.

async function putWithNewLease(side: Side, key: string, grant: { ID?: number; TTL: number }): Promise<void> {
  const { ID } = await side.call(Lease.LeaseGrant, grant);
  await side.put(key, "", ID);
}

describe("import --from-etcd beside a real etcd (E8)", () => {
  needsEtcd();

  // The import has copied revision 3. With nine writes, the new etcd passes that revision again.
  for (const { cause, writes } of [
    { writes: 0, cause: /from revision 3 to 1/ },
    { writes: 9, cause: /written revision 3 anew/ },
  ])
    it(`stops permanently when etcd restarts empty and gets ${writes} writes, even with --replace`, async () => {
      const { cluster, etcd, follow, launch, run, server } = await startMove();
      for (const key of ["a", "b"]) await etcd.put(key, "only copy");
      const before = await etcd.contents();
      const program = await follow();
      program.child.kill("SIGSTOP");
      await server.restart({ isEmpty: true });
      expect((await run("import --from-etcd ETCD --replace")).said).to.contain("SOURCE_WENT_BACK");
      for (let count = 0; count < writes; count += 1) await etcd.put("b", "new");
      program.child.kill("SIGCONT");
      expect(await program.ended(), program.said).to.equal(5);
      expect(program.said).to.match(cause);
      await launch("--replace").printed(/ended for good.*SOURCE_WENT_BACK/);
      expect(await cluster.contents()).to.deep.equal(before);
    });

  it("notices another writer while etcd is down, and lets a dead holder's lease expire", async () => {
    const { cluster, etcd, follow, server } = await startMove();
    const program = await follow();
    await putWithNewLease(etcd, "lock", { TTL: 3 });
    await until("the lock is copied", async () => (await cluster.byAge()).length === 1);
    await server.kill(etcd.endpoint);
    await cluster.put("moved");
    await program.printed(/"moved".*OTHER_WRITER/);
    await until("the lock is free", async () => String(await cluster.byAge()) === "moved");
  });

  it("stops when a holder only renews its lease in the cluster", async () => {
    const { cluster, etcd, follow, nodes } = await startMove();
    const program = await follow();
    await putWithNewLease(etcd, "lock", { ID: 0x4d, TTL: 6 });
    await until("the lock is copied", async () => (await cluster.byAge()).length === 1);
    await until("it stops", () => cluster.renew(0x4d).then(() => program.end));
    expect(program.said).to.contain("another client renews the lease 4d");
    expect(await nodes.status("n1")).to.include({ keys: 1 });
  });

  it("keeps a lock whose holder switched to the cluster while no import was running", async () => {
    const { cluster, etcd, follow, launch } = await startMove();
    await putWithNewLease(etcd, "lock", { ID: 0x4d, TTL: 6 });
    const first = await follow();
    first.child.kill("SIGINT");
    await first.ended();
    await etcd.renew(0x4d);
    await until("the lease has expired in etcd", async () => {
      await cluster.renew(0x4d);
      return (await etcd.keys()).length === 0;
    });
    const second = launch();
    await until("it stops", () => cluster.renew(0x4d).then(() => second.end));
    expect(second.end, second.said).to.equal(5);
    expect(await cluster.byAge()).to.deep.equal(["lock"]);
  });

  it("restores the order of a lock's queue when a lease has expired only in the cluster", async () => {
    const { cluster, etcd, follow } = await startMove();
    const program = await follow();
    const shortLease = { ID: 4, TTL: 4 };
    await putWithNewLease(etcd, "z", shortLease);
    await putWithNewLease(etcd, "a", { ID: 600, TTL: 600 });
    const renewInEtcdUntilClusterHas = (keys: string) =>
      until(`the cluster has ${keys}`, async () => {
        await etcd.renew(shortLease.ID);
        return String(await cluster.byAge()) === keys;
      });
    await renewInEtcdUntilClusterHas("z,a");
    // The frozen import passes on no renewals, so "z" expires in the cluster.
    program.child.kill("SIGSTOP");
    await renewInEtcdUntilClusterHas("a");
    program.child.kill("SIGCONT");
    await renewInEtcdUntilClusterHas("z,a");
  });

  it("neither shares nor revokes a lease that another client granted, or attached a key to", async () => {
    const { cluster, etcd, follow, run } = await startMove();
    await putWithNewLease(etcd, "p/key", { ID: 7, TTL: 600 });
    await putWithNewLease(cluster, "stranger", { ID: 7, TTL: 600 });
    expect((await run("import --from-etcd ETCD --from-prefix p/")).said).to.contain("LEASE_EXISTS");

    // In the cluster, another client also grants lease 8, and attaches a key to 9. Only 10 is the import's alone.
    for (const ID of [8, 9, 10]) await putWithNewLease(etcd, `q/${ID}`, { ID, TTL: 600 });
    await cluster.call(Lease.LeaseGrant, { ID: 8, TTL: 600 });
    const program = await follow("--from-prefix", "q/");
    await cluster.put("added", "", 9);
    for (const ID of [7, 8, 9, 10]) await etcd.call(Lease.LeaseRevoke, { ID });
    program.child.kill("SIGINT");
    expect(await program.ended(), program.said).to.equal(0);
    // The contents begin with the keys "added" and "stranger".
    expect((await cluster.contents()).slice(2)).to.deep.equal(["lease 7", "lease 8", "lease 9"]);
  });

  it("keeps the history if it finds no key, and bumps the revision for a file only on request", async () => {
    const { cluster, nodes, run } = await startMove();
    const client = await nodes.connect();
    const { revision } = await client.put("order", "paid");
    await client.delete("order");
    expect((await run("import --from-etcd ETCD --from-prefix typo/")).said).to.contain(
      'no keys below "typo/"',
    );

    // The file is etcdctl's JSON output, in which "b" is older than "a".
    const file = `${temporaryDirectory()}/keys.json`;
    const kvs = [
      { key: btoa("a"), value: btoa("v"), create_revision: 9 },
      { key: btoa("b"), value: btoa("v"), create_revision: 8 },
    ];
    writeFileSync(file, JSON.stringify({ header: { revision: 500 }, kvs }));
    expect((await run(`import ${file}`)).said).to.match(/revision 500 .*--bump-revision/);
    expect(await cluster.byAge()).to.deep.equal(["b", "a"]);
    expect(await client.get("order", { revision })).not.to.equal(null);
    expect((await run(`import ${file} --bump-revision 1`)).said).to.equal("imported 2 keys\n");
    expect(await codeOf(client.get("a", { revision: 501 }))).to.equal("COMPACTED");
  });

  it("--with-users copies users but grants no conflicting role", async () => {
    const { cluster, etcd, run } = await startMove();
    const readWrite = 2;
    const perm = { permType: readWrite, key: Buffer.from("app/"), range_end: Buffer.from("app0") };
    await etcd.put("app/secret");
    for (const name of ["root", "app", "clash"]) {
      await etcd.call(Auth.RoleAdd, { name });
      await etcd.call(Auth.RoleGrantPermission, { name, perm });
      await etcd.call(Auth.UserAdd, { name, password: "pw" });
      await etcd.call(Auth.UserGrantRole, { user: name, role: name });
    }
    await etcd.call(Auth.AuthEnable, {});
    // The cluster has a role of the same name, but without the permission.
    await cluster.call(Auth.RoleAdd, { name: "clash" });

    expect((await run("import --from-etcd ETCD")).said).to.match(/--from-user must name .*\(ETCD_REFUSED\)/);
    const { said } = await run("import --from-etcd ETCD --from-user root --with-users --yes", {
      RAFTKV_FROM_PASSWORD: "pw",
    });
    expect(said).to.match(/role "clash" differs.*passwd.*"app", "clash", "root".*imported 1 key/s);
    expect((await cluster.call(Auth.RoleGet, { role: "app" })).perm).to.deep.equal([perm]);
    expect((await cluster.call(Auth.UserGet, { name: "clash" })).roles).to.deep.equal([]);

    // The way back logs in to etcd as well.
    await cluster.put("app/new");
    const back = await run("export app/ --prefix --to-etcd ETCD --to-user app", { RAFTKV_TO_PASSWORD: "pw" });
    expect(back.said).to.contain("exported 2 keys");

    // Once it has a password, the copied user can read its keys in the cluster.
    const file = `${temporaryDirectory()}/password`;
    writeFileSync(file, "pw");
    expect((await run(`user passwd app --new-password-file ${file}`)).end).to.equal(0);
    await cluster.call(Auth.AuthEnable, {});
    const metadata = {
      token: (await cluster.call(Auth.Authenticate, { name: "app", password: "pw" })).token,
    };
    expect(await cluster.call(KV.Range, perm, { metadata })).to.include({ count: 2 });
  });
});
