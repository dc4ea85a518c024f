import { expect } from "chai";
import { etcdApi } from "@raftkv/etcd";
import { standIn, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { clientFiguresOf, clientLines } from "../../dist/top/clients.js";
import type { NodeSample } from "../../dist/top/sample.js";
import { PATIENTLY, raftkv } from "../support/captured.js";

const HOSTILE = "<b>\x1b[2J\n\u202e";
/** Matches any control or format character except a newline. */
const UNSEEN = /[^\P{C}\n]/u;
const PASSWORD = "correct horse";

async function run(endpoint: string, line: string, password = "") {
  const args = [...line.split(" "), "--endpoints", endpoint, PATIENTLY];
  const { code, err, out } = await raftkv(args, { input: Buffer.from(password) });
  return { code, err, out: out.toString() };
}

describe("raftkv kv usage", () => {
  it("lists the largest folders with their history, and escapes their names", async () => {
    const cluster = await startCluster({ nodes: 1 });
    const client = await cluster.connect();
    // Each version in a/ has 5 bytes of key and 95 of value. "a/x/1" is written twice, so it has an old version.
    for (const key of ["a/x/1", "a/x/1", "a/x/2", "a/top", "b/1"]) await client.put(key, "v".repeat(95));
    await client.put(`a/${HOSTILE}/1`, "");
    const usage = async (flags: string) => run(cluster.endpoint("n1"), `kv usage a/ ${flags}`);
    const { err, out } = await usage("--limit 2");
    expect(err).to.equal("");
    const rows = out.trimEnd().split("\n");
    expect(rows.map((row) => row.replaceAll(/ {2,}/g, "|"))).to.deep.equal([
      "FOLDER|KEYS|LIVE|OLD VERSIONS|HISTORY",
      "a/x/|2|200 B|1|100 B",
      "(no folder)|1|100 B|0|0 B",
      "(others)|1|15 B|0|0 B",
      "(total)|4|315 B|1|100 B",
    ]);
    expect((await usage("--exact")).out)
      .to.contain("a/<b>")
      .and.not.match(UNSEEN);
    const figures = { keys: 2, liveBytes: 200, oldVersions: 1, oldBytes: 100 };
    expect(JSON.parse((await usage("--json --limit 1")).out)).to.deep.include({
      isEstimate: false,
      folders: [{ prefix: "a/x/", prefixBase64: null, ...figures }],
    });
    expect((await client.namespace("a/").usage()).folders[0]).to.deep.equal({ prefix: "x/", ...figures });
  });
});

describe("raftkv top --clients", () => {
  it("counts requests per client, for both protocols and every member, even after a client has closed @ci", async () => {
    const cluster = await startCluster({ parts: { protocols: [etcdApi] } });
    const shop = await cluster.connect({ clientName: "shop" });
    for (let at = 0; at < 20; at++) await shop.put("key", "v".repeat(1_000));
    for (let at = 0; at < 30; at++) await shop.get("key");
    await shop.close();
    const leader = (await cluster.leader()).name;
    const follower = leader === "n1" ? "n2" : "n1";
    for (const call of ["put", "range", "range"])
      await fetch(`http://${cluster.endpoint(follower)}/v3/kv/${call}`, {
        method: "POST",
        body: '{"key":"YQ=="}',
      });
    const { clients, missing } = await (await cluster.connect()).clients();
    expect(missing).to.deep.equal([]);
    expect(clients[0]).to.include({ member: leader, user: null, name: "shop", address: "127.0.0.1" });
    // The client also opens and closes its session.
    expect(clients[0]?.writes).to.be.within(20, 25);
    expect(clients[0]?.reads).to.equal(30);
    expect(clients[0]?.bytesIn).to.be.within(20_000, 23_000);
    expect(clients[0]?.bytesOut).to.be.within(30_000, 33_000);
    const etcd = clients.filter(({ name }) => name === "etcd");
    expect(etcd).to.have.length(1);
    expect(etcd[0]).to.include({ member: follower, writes: 1, reads: 2 });
  });

  it("names the user, and keeps a hostile name as text; only root sees clients and usage (A10) @ci", async () => {
    const cluster = await startCluster({ nodes: 3, witnesses: 1 });
    const { auth } = await cluster.connect();
    for (const user of ["root", "ann"]) await auth.addUser(user, PASSWORD);
    await auth.grant("root", "root");
    await auth.enable();
    const ann = await cluster.connect({ clientName: HOSTILE, user: "ann", password: PASSWORD });
    const as = (user: string, line: string) =>
      run(cluster.endpoint("n1"), `${line} --user ${user} --password-file -`, PASSWORD);
    const top = "top --clients --interval 200ms";
    const shown = await until("ann is active within an interval", async () => {
      const showing = { isOver: false };
      const result = as("root", top).finally(() => (showing.isOver = true));
      while (!showing.isOver) await ann.leases();
      const { out } = await result;
      return out.includes("ann") ? out : null;
    });
    expect(shown)
      .to.match(/^CLIENT .*\n<b>\\x1b\[2J\\n\\u\{202e\} +\d+ +[\d,]+ +127\.0\.0\.1 +ann /)
      .and.not.match(UNSEEN);
    for (const line of [top, "kv usage"]) expect((await as("ann", line)).err).to.contain("PERMISSION_DENIED");
    expect(await ann.clients().catch((error: { code: string }) => error.code)).to.equal("PERMISSION_DENIED");
    const statusAt = async (name: string) =>
      (await fetch(`http://${cluster.endpoint(name)}/v1/clients`)).status;
    // A witness cannot check a login.
    expect([await statusAt("n1"), await statusAt("n3")]).to.deep.equal([401, 503]);
  });

  it("lists the holders of all members, and names a member that missed the interval's start", () => {
    const held = {
      user: "ann",
      name: null,
      address: null,
      connections: 2,
      sessions: 1,
      watches: 3,
      leases: 9,
      streams: 0,
    };
    const sample = (name: string, clients: NonNullable<NodeSample["clients"]>): NodeSample => ({
      row: { name, endpoint: name, route: { address: name }, reachable: true, reason: null, status: null },
      atMs: 0,
      metrics: null,
      clients,
    });
    const answered = { ok: true, value: [], holders: [held] } as const;
    const before = [sample("n1", answered), sample("n2", { ok: false, reason: "it is slow" })];
    const figures = clientFiguresOf(before, [sample("n1", answered), sample("n2", answered)]);
    expect(figures.holders).to.deep.equal([{ ...held, connections: 4, watches: 6 }]);
    expect(figures.missing.map(({ name }) => name)).to.deep.equal(["n2"]);
    const size = { columns: Infinity, rows: Infinity };
    expect(clientLines(figures, size)).not.to.include("no client is active");
    expect(clientLines({ ...figures, missing: [] }, size)).to.include("no client is active");
  });

  it("adds up the members' rates, through a restart, and fits a small screen", () => {
    const sample = (name: string, given: { atMs: number; pid: number; writes: Record<string, number> }) => {
      const counts = { member: name, user: null, address: "::1", reads: 0, bytesIn: 0, bytesOut: 0 };
      const value = Object.entries(given.writes).map(([client, writes]) => ({
        ...counts,
        name: client,
        writes,
      }));
      const row = { name, endpoint: name, status: { pid: given.pid } };
      return standIn({
        row,
        atMs: given.atMs,
        metrics: null,
        clients: { ok: true, value },
      }) satisfies NodeSample;
    };
    const long = "x".repeat(64);
    // The new pid of n2 shows a restart, so its count begins at 0 again. The shop has made 20 + 30 writes in 2 s.
    const figures = clientFiguresOf(
      [
        sample("n1", { atMs: 0, pid: 1, writes: { shop: 100, idle: 900 } }),
        sample("n2", { atMs: 0, pid: 2, writes: { shop: 10 } }),
      ],
      [
        sample("n1", { atMs: 2_000, pid: 1, writes: { shop: 120, idle: 900, [long]: 8 } }),
        sample("n2", { atMs: 2_000, pid: 3, writes: { shop: 30 } }),
      ],
    );
    expect(clientLines(figures, { columns: 45, rows: 9 }).map((line) => line.split(/ +/))).to.deep.equal([
      ["CLIENT", "WRITES/S"],
      ["shop", "25"],
      [`${long.slice(0, 31)}…`, "4"],
    ]);
  });
});
