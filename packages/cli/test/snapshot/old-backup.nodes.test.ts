import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { append } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { temporaryDirectory, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { raftkv } from "../support/captured.js";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const trueNow = Date.now;

/** Moves the wall clock of all nodes in this process forward by `ms`. */
function moveCalendar(ms: number): void {
  Date.now = () => trueNow() + ms;
}

async function fill(client: Client): Promise<number> {
  const { revision } = await client.put("plain", "old");
  await client.put("plain", "new");
  await client.put("hour", "v", { ttlSeconds: 3_600 });
  await client.put("year", "v", { ttlSeconds: 365 * 86_400 });
  await client.stream("day").create({ keepMs: DAY_MS });
  await client.stream("day").append([{ body: "r" }]);
  return revision;
}

/** Returns which of the things from `fill` that expire within a month still exist. */
async function left(client: Client, revision: number): Promise<string[]> {
  const found = {
    key: (await client.get("hour")) !== null,
    record: (await client.stream("day").info())?.first === 0,
    history: await client.get("plain", { revision }).then(Boolean, () => false),
  };
  return Object.entries(found).flatMap(([name, isThere]) => (isThere ? [name] : []));
}

describe("time that passes while no node runs (F11)", () => {
  const settings = { historyKeepMs: 7 * DAY_MS };
  afterEach(() => void (Date.now = trueNow));

  it("overdue keys, records and history expire at the restart, but leases and new writes do not @long", async () => {
    const cluster = await startCluster({ settings });
    const client = await cluster.connect();
    const revision = await fill(client);
    await client.put("leased", "v", { lease: await client.lease({ ttlSeconds: 3_600 }) });
    for (const name of cluster.names) await cluster.kill(name);
    moveCalendar(30 * DAY_MS);
    const early = client.put("early", "v", { ttlSeconds: 3_600 });
    await Promise.all([cluster.start(), early]);
    await until("all that is overdue is gone", async () => (await left(client, revision)).length === 0);
    for (const key of ["year", "leased", "early"]) expect(await client.get(key), key).not.to.equal(null);
    const days = [];
    for await (const { remainingMs } of client.expiringKeys()) days.push(Math.round(remainingMs / DAY_MS));
    // The key "early" has an hour left, and "year" has lost 30 of its 365 days.
    expect(days).to.deep.equal([0, 335]);
    expect(new Set((await cluster.converged()).map(({ stateHash }) => stateHash)).size).to.equal(1);
  });

  it("nothing expires after a restore with --hold-expiry, until `admin resume-expiry`", async () => {
    const cluster = await startCluster({ nodes: 1, settings });
    const world = { env: { RAFTKV_ENDPOINTS: cluster.endpoint("n1") } };
    const file = join(temporaryDirectory(), "backup.snap");
    const before = await cluster.connect();
    const revision = await fill(before);
    expect(await raftkv(["snapshot", "save", file], world)).to.include({ code: 0 });
    const [{ peer } = { peer: "" }] = (await cluster.status("n1")).members;
    await before.close();
    await cluster.stop("n1");
    rmSync(cluster.dataDir("n1"), { recursive: true });
    moveCalendar(30 * DAY_MS);
    const member = ["--name", "n1", "--data-dir", cluster.dataDir("n1"), "--initial-cluster", `n1=${peer}`];
    const restored = await raftkv(["snapshot", "restore", file, "--hold-expiry", "--control", ...member]);
    expect(restored.out.toString()).to.include("admin resume-expiry");
    await cluster.start();
    await cluster.restart();

    const client = await cluster.connect();
    const lease = await client.lease({ ttlSeconds: 0.5 });
    lease.stop();
    await client.put("leased", "v", { lease });
    await until("the lease is overdue", async () => (await client.leaseStatus(lease.id)).remainingMs === 0);
    expect((await raftkv(["status"], world)).err).to.include("admin resume-expiry");
    expect(await left(client, revision)).to.deep.equal(["key", "record", "history"]);
    expect(await client.get("leased")).not.to.equal(null);

    expect((await raftkv(["admin", "resume-expiry"], world)).out.toString()).to.match(/^resumed/);
    await until("all that is overdue is gone", async () => (await left(client, revision)).length === 0);
    await until("the lease has ended", async () => (await client.get("leased")) === null);
    expect((await raftkv(["admin", "resume-expiry"], world)).out.toString()).to.equal("nothing was held\n");
  });
});

describe("a record whose timestamp is older than its stream's retention", () => {
  const warnings: string[] = [];
  const note = ({ code, message }: Error & { code?: string }): void => {
    if (code === "RECORD_TOO_OLD") warnings.push(message);
  };
  before(() => void process.on("warning", note));
  after(() => void process.off("warning", note));

  it("is accepted with one RECORD_TOO_OLD warning per stream, also in a transaction", async () => {
    const client = await (await startCluster({ nodes: 1 })).connect();
    const seconds = [{ body: "r", timestampMs: Math.floor(Date.now() / 1000) }];
    for (const name of ["fresh", "seconds", "past"]) await client.stream(name).create({ keepMs: DAY_MS });
    await client.stream("unlimited").append(seconds);
    await client.stream("fresh").append([{ body: "r", timestampMs: Date.now() - HOUR_MS }]);
    // A stream's timestamps never decrease, so this record gets the time of the one before it, and is not too old.
    await client.stream("fresh").append(seconds);
    for (const next of [1, 2]) expect(await client.stream("seconds").append(seconds)).to.include({ next });
    const past = append("past", [{ body: "r", timestampMs: Date.now() - 2 * DAY_MS }]);
    await client.txn().then(past).commit();
    await until("the last warning", async () => warnings.some((text) => text.includes('"past"')));
    expect(warnings).to.have.length(2);
    expect(warnings[0]).to.match(/"seconds" keeps records for 86400000 ms.*seconds, not milliseconds/);
    expect(warnings[1]).not.to.include("milliseconds");
  });
});
