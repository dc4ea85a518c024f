import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as Library from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, PATIENTLY } from "@raftkv/kit";
import { expect } from "chai";
import { codeOf } from "../asking.js";
import type { Build } from "../build.js";

/** Uses every kind of request once, through the client library of `build`. */
export async function useLibrary(build: Build, endpoint: string): Promise<void> {
  const library = await build.load("@raftkv/client");
  const client = await library.connect({ endpoints: [endpoint], timeoutMs: PATIENCE_MS });
  try {
    await useKeys(library, client.namespace("library/"));
    await useLeases(client.namespace("library/"));
    await useCluster(client);
  } finally {
    await client.close();
  }
}

async function useKeys({ compare, del, get, put }: typeof Library, client: Client): Promise<void> {
  const { revision } = await client.put("a", "1");
  expect((await client.put("a", "2", { previous: true })).previous?.text()).to.equal("1");
  expect((await client.get("a", { revision }))?.text()).to.equal("1");
  expect(await client.get("missing")).to.equal(null);
  await client.put(Uint8Array.of(0xff, 0), Uint8Array.of(0, 0xfe));
  expect([...((await client.get(Uint8Array.of(0xff, 0)))?.value ?? [])]).to.deep.equal([0, 0xfe]);

  const txn = client.txn().if(compare("a").value.equals("2"));
  const { succeeded, results } = await txn.then(put("b", "3"), get("a")).else(del("a")).commit();
  expect([succeeded, ...results.map(({ kind }) => kind)]).to.deep.equal([true, "put", "get"]);
  const appender = client.appender();
  await Promise.all(["4", "5"].map((value) => appender.append([put("c", value)])));
  await appender.close();
  const { entries } = await client.getRange({ start: "a", end: "d" }, { order: "descending" });
  expect(entries.map((kv) => `${kv.key}=${kv.text()}`)).to.deep.equal(["c=5", "b=3", "a=2"]);
  expect(await client.count({ start: "a", end: "c" })).to.equal(2);
  const deleted = await client.delete({ start: "a", end: "c" });
  expect(deleted.deleted).to.equal(2);

  const seen: string[] = [];
  for await (const event of client.watch("a", {
    fromRevision: revision,
    signal: AbortSignal.timeout(PATIENCE_MS),
  })) {
    if (seen.push(event.kind) === 3) break;
  }
  expect(seen).to.deep.equal(["put", "put", "delete"]);
  await client.compact(deleted.revision);
  expect(await codeOf(client.get("a", { revision }))).to.equal("COMPACTED");
  expect(await codeOf(client.get("a", { revision: revision + 1_000_000 }))).to.equal("FUTURE_REVISION");
}

async function useLeases(client: Client): Promise<void> {
  const lease = await client.lease({ ttlSeconds: 600 });
  await client.put("held", "", { lease });
  expect((await client.leaseStatus(lease.id)).keys).to.have.length(1);
  expect((await client.leases()).map((one) => one.lease)).to.include(lease.id);
  (await client.attachLease(lease.id)).stop();
  await lease.revoke();
  expect(await client.get("held")).to.equal(null);
  expect(await codeOf(client.put("held", "", { lease: lease.id }))).to.equal("LEASE_NOT_FOUND");

  const lock = await client.lock("lock", { ttlSeconds: 600, timeoutMs: PATIENCE_MS });
  expect(await client.lock("lock", { wait: false })).to.equal(null);
  await lock.release();
  const election = client.election("election", { ttlSeconds: 600 });
  await election.campaign("me", { timeoutMs: PATIENCE_MS });
  expect((await election.leader())?.text()).to.equal("me");
  await election.resign();
  const registration = await client.register("instance", "address", { ttlSeconds: 600 });
  await registration.update("moved");
  expect((await client.get("instance"))?.text()).to.equal("moved");
  await registration.close();
  expect(await client.get("instance")).to.equal(null);
}

async function useCluster(client: Client): Promise<void> {
  expect((await client.members.list()).map(({ name }) => name)).to.deep.equal(["n1"]);
  expect(await codeOf(client.members.remove("nobody"))).to.equal("MEMBER_NOT_FOUND");
  expect(await client.leaderLeases.show()).to.include({ remainingMs: 0 });
  const { version, routes } = await client.catalog();
  expect(await client.changeCatalog(version, routes)).to.deep.equal({ version: version + 1 });
  expect(await codeOf(client.changeCatalog(version, routes))).to.equal("CATALOG_VERSION_CONFLICT");
}

/** Exercises the `raftkv` command of `build`, including the subcommands that use HTTP. */
export async function useCommand(build: Build, endpoint: string): Promise<void> {
  const run = async (line: string, { input = "", exit = 0, file = "" } = {}): Promise<string> => {
    const args = [...line.split(" "), ...(file === "" ? [] : [file]), PATIENTLY];
    const { exitCode, stdout, stderr } = await build.command(args, {
      env: { RAFTKV_ENDPOINTS: endpoint },
      input,
    });
    expect(exitCode, `raftkv ${line}: ${stderr}`).to.equal(exit);
    return stdout;
  };
  await run("kv put command/a 1");
  expect(await run("kv get command/a")).to.equal("1");
  await run("kv get command/missing", { exit: 1 });
  expect(await run("kv txn", { input: 'value("command/a") = "1"\n\nput command/b 2\n' })).to.match(
    /^SUCCESS/,
  );
  const exported = await run("export command/ --prefix");
  await run("kv del command/ --prefix");
  await run("import", { input: exported });
  expect(await run("kv range command/ --prefix")).to.equal("command/a\t1\ncommand/b\t2\n");
  const lease = (await run("lease grant 10m")).trim();
  await run(`lease revoke ${lease}`);
  await run(`lease ttl ${lease}`, { exit: 5 });
  expect(await run("member list")).to.include("n1");
  expect(JSON.parse(await run("status --json"))).to.have.nested.property("[0].role", "leader");
  await run("health");
  await run("admin checkpoint");
  const hashes = await run("admin hash --json");
  const folder = mkdtempSync(join(tmpdir(), "raftkv-saved-"));
  try {
    const file = join(folder, "saved.snap");
    await run("snapshot save", { file });
    const { stdout } = await build.command(["snapshot", "inspect", file, "--json"]);
    expect(hashes).to.include((JSON.parse(stdout) as { hash: string }).hash);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
