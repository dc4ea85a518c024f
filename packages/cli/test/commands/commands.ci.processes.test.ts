import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { commandsOnOneNode } from "../support/one-node-commands.js";
import { startCommand } from "../support/process.js";

const BYTES = Buffer.from("00ff0a80", "hex");

describe("the commands on a cluster", () => {
  const { cwd, env, json, must, run } = commandsOnOneNode();

  it("lease grant, ttl, list, keep-alive and revoke work on a lease with a key", async () => {
    const id = (await must("lease grant 60s")).trim();
    expect(id).to.match(/^\d+$/);
    await must(`kv put w/1 x --lease ${id}`);
    expect(await must(`lease ttl ${id}`)).to.match(/left of 1m, 1 key\nw\/1\n$/);
    expect(await must("lease list")).to.match(new RegExp(`^${id} +1m `, "m"));
    expect(await json(`lease keep-alive ${id} --once`)).to.deep.equal({ lease: Number(id), ttlMs: 60_000 });
    expect(await must(`lease revoke ${id}`)).to.match(/^revoked, with 1 key, revision/);
    expect((await run(["kv", "get", "w/1"])).code).to.equal(1);
  });

  it("lease keep-alive exits with 5 when the lease is revoked", async () => {
    // The lease must outlast a slow sync or a stall, and its end is noticed at the next renewal.
    const id = (await must("lease grant 9s")).trim();
    const keeping = run(["lease", "keep-alive", id]);
    await must(`lease revoke ${id}`);
    const { code, err } = await keeping;
    expect(err).to.match(/LEASE_NOT_FOUND/);
    expect(code).to.equal(5);
  });

  it("routes list shows the one route of a new cluster", async () => {
    const { routes, version } = await json("routes list");
    expect(version).to.equal(1);
    expect(routes).to.deep.equal([
      { routeId: 1, start: "", startBase64: null, end: null, endBase64: null, groupId: 1, version: 1 },
    ]);
  });

  it("import restores an export byte for byte, and reports a truncated one", async () => {
    await must("kv put x/1 one");
    await must("kv put x/2 -", { input: BYTES });
    const { out } = await run(["export", "x/", "--prefix"]);
    await must("kv del x/ --prefix");
    const file = join(cwd(), "x.jsonl");
    writeFileSync(file, out);
    expect(await must("import x.jsonl --batch 1")).to.equal("imported 2 keys\n");
    expect((await run(["kv", "get", "x/2"])).out.equals(BYTES)).to.equal(true);
    const again = await run(["export", "x/", "--prefix"]);
    expect(again.out.toString().split("\n").slice(1)).to.deep.equal(out.toString().split("\n").slice(1));
    const lines = readFileSync(file, "utf8").trimEnd().split("\n");
    const { code, err } = await run(["import"], { input: Buffer.from(`${lines.slice(0, -1).join("\n")}\n`) });
    expect(err).to.match(/was cut off, or is empty: 2 of 2 keys were put \(BAD_INPUT\)/);
    expect(code).to.equal(2);
  });

  it("import skips keys with a lease, since a lock without its lease would never be released", async () => {
    const { lease } = await json("lease grant 1m");
    await must("kv put held/free 1");
    await must(`kv put held/lock me --lease ${String(lease)}`);
    const { out } = await run(["export", "held/", "--prefix"]);
    const { code, err, out: said } = await run(["import"], { input: out });
    expect([code, err, said.toString()]).to.deep.equal([
      0,
      "left out 1 key with a lease\n",
      "imported 1 key\n",
    ]);
    expect(await json("kv get held/lock")).to.include({ lease, version: 1 });
    await must(`lease revoke ${String(lease)}`);
    await must("import", { input: out });
    expect(await must("kv range held/ --prefix --keys-only")).to.equal("held/free\n");
  });

  it("admin checkpoint and hash report an index, and admin compact makes older revisions unreadable", async () => {
    const { revision } = await json("kv put y 1");
    const [made] = JSON.parse(await must("admin checkpoint --json")) as { index: number; name: string }[];
    const [row] = JSON.parse(await must("admin hash --json")) as { hash: string; index: number }[];
    expect(made).to.include({ name: "n1" });
    expect(row?.hash).to.match(/^[0-9a-f]{32,}$/);
    expect(made?.index).to.be.lessThanOrEqual(row?.index ?? 0);
    await must("kv put y 2");
    expect(await json(`admin compact ${Number(revision) + 1}`)).to.deep.equal({
      floor: Number(revision) + 1,
    });
    const { code, err } = await run(["kv", "get", "y", "--revision", String(revision)]);
    expect(err).to.match(/COMPACTED/);
    expect(code).to.equal(5);
  });

  it("health reports a serving node as healthy and ready", async () => {
    const rows = JSON.parse(await must("health --json")) as Record<string, unknown>[];
    expect(rows).to.have.length(1);
    expect(rows[0]).to.include({ name: "n1", reachable: true, healthy: true, ready: true, reason: null });
  });

  it("elect leads until it is interrupted, then the next candidate does; --listen prints each leader", async () => {
    const elect = (...args: readonly string[]) => startCommand(["elect", "boss", ...args], cwd(), env());
    const listener = elect("--listen");
    const anna = elect("anna", "--ttl", "1h");
    await anna.printed(/^\d+\tanna\n$/);
    await listener.printed(/^\d+\tanna\n$/);
    const bert = elect("bert", "--json");
    anna.child.kill("SIGINT");
    await anna.ended();
    expect(anna.child.signalCode).to.equal("SIGINT");
    await bert.printed(/^\{"token":\d+,"value":"bert","valueBase64":null\}\n$/);
    await listener.printed(/^\d+\tanna\n\d+\tbert\n$/);
    for (const one of [bert, listener]) one.child.kill("SIGTERM");
    await Promise.all([bert.ended(), listener.ended()]);
  });

  it("completion knows the commands and their options", async () => {
    expect((await must("completion")).split("\n")[0]).to.match(/raftkv/);
    const complete = async (...words: readonly string[]): Promise<string[]> => {
      const asked = startCommand(["--get-yargs-completions", "raftkv", ...words], cwd());
      expect(await asked.ended()).to.equal(0);
      return asked.output().split("\n");
    };
    expect(await complete("l")).to.include.members(["lease", "lock"]);
    expect(await complete("kv", "")).to.include.members(["range", "txn"]);
    expect(await complete("kv", "range", "--")).to.include("--keys-only");
  });
});
