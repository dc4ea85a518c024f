import { expect } from "chai";
import { compare, get, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { codeOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { ask } from "../support/http.js";

/** `name{labels}` -> value, without the label of the node. */
type Samples = ReadonlyMap<string, number>;

const SAMPLE_LINE = /^(?<name>\w+)(?:\{(?<labels>.*)\})? (?<value>\S+)$/;

async function samplesOf(endpoint: string): Promise<Samples> {
  const { text } = await ask(endpoint, "/metrics");
  const found = new Map<string, number>();
  for (const line of text.split("\n")) {
    const { name, labels = "", value } = SAMPLE_LINE.exec(line)?.groups ?? {};
    if (name === undefined || value === undefined) continue;
    const others = labels.split(",").filter((label) => !label.startsWith("node="));
    found.set(others.join() === "" ? name : `${name}{${others.join()}}`, Number(value));
  }
  return found;
}

const COMPACTION_FLOOR = 50;
const WATCH_EVENTS = 20 + 10;

/** Puts 20 keys under w/ and 80 under k/, and deletes 10 of the first. One watch sees the changes under w/. */
async function writeWhileWatching(client: Client): Promise<void> {
  const watch = client.watch({ prefix: "w/" });
  const revisions: number[] = [];
  const watching = (async () => {
    for await (const event of watch) {
      revisions.push(event.revision);
      if (revisions.length === WATCH_EVENTS) return;
    }
  })();
  await watch.started;
  for (let at = 0; at < 20; at += 1) await client.put(`w/${at}`, "v");
  await Promise.all(Array.from({ length: 80 }, (_, at) => client.put(`k/${at}`, "v")));
  for (let at = 0; at < 10; at += 1) await client.delete(`w/${at}`);
  await watching;
}

/** Makes 25 linearizable gets, 5 serializable ones, and one range read. */
async function read(client: Client): Promise<void> {
  for (let at = 0; at < 25; at += 1) await client.get(`k/${at}`);
  for (let at = 0; at < 5; at += 1) await client.get("k/1", { consistency: "serializable" });
  let versions = 0;
  for await (const entry of client.range({ prefix: "k/" })) versions += entry.version;
  expect(versions).to.equal(80);
}

/** Runs 7 transactions. Six put a key, and one fails its compare. */
async function transact(client: Client): Promise<void> {
  for (const [at, version] of [1, 1, 1, 9, 1, 1, 1].entries()) {
    const txn = client.txn().if(compare("k/1").version.equals(version));
    await txn
      .then(put(`t/${at}`, "1"))
      .else(get("k/1"))
      .commit();
  }
}

/** Causes the `REFUSALS`, for which it needs one compaction. */
async function provokeRefusals(client: Client): Promise<void> {
  expect(await codeOf(client.put("k", "v", { lease: 987_654 }))).to.equal("LEASE_NOT_FOUND");
  expect(await codeOf(client.get("k", { revision: 1_000_000 }))).to.equal("FUTURE_REVISION");
  await client.compact(COMPACTION_FLOOR);
  for (let at = 0; at < 3; at += 1)
    expect(await codeOf(client.get("k", { revision: 1 }))).to.equal("COMPACTED");
}

/** Returns the revision of its last write. */
async function runWorkload(client: Client): Promise<number> {
  await writeWhileWatching(client);
  await read(client);
  await transact(client);
  const lease = await client.lease({ ttlSeconds: 600 });
  await lease.revoke();
  await provokeRefusals(client);
  return (await client.put("last", "one")).revision;
}

// The workload gets these answers, by operation. The client opens its session by itself.
const WRITES = {
  put: 20 + 80 + 1,
  delete: 10,
  txn: 7,
  leaseGrant: 1,
  leaseRevoke: 1,
  compact: 1,
  sessionOpen: 1,
};
const ANSWERS = { ...WRITES, get: 25 + 5, range: 1, watch: 1, watchCancel: 1 };
const REFUSALS = { LEASE_NOT_FOUND: 1, FUTURE_REVISION: 1, COMPACTED: 3 };

/** Returns the counts as samples of `metric`, with their keys as the values of `label`. */
function asSamples(metric: string, label: string, counts: Readonly<Record<string, number>>): Samples {
  return new Map(Object.entries(counts).map(([key, count]) => [`${metric}{${label}="${key}"}`, count]));
}

describe("/metrics after a run with known counts", () => {
  let cluster: LocalNodes;
  let nodes: Samples[] = [];
  let leader: Samples = new Map();

  const onEachNode = (sample: string) => nodes.map((samples) => samples.get(sample));
  const sum = (sample: string) => nodes.reduce((total, samples) => total + (samples.get(sample) ?? 0), 0);

  before(async () => {
    cluster = await startCluster();
    const revision = await runWorkload(await cluster.connect());
    // Followers apply a little later.
    await until("every node has applied the last write", async () => {
      nodes = await Promise.all(cluster.endpoints.map(samplesOf));
      return nodes.every((samples) => samples.get("raftkv_store_revision") === revision);
    });
    leader = nodes.find((samples) => samples.get("raftkv_raft_is_leader") === 1) ?? new Map();
  });
  after(() => cluster.close());

  it("counts every answer by its operation as the client saw it, and no others", () => {
    const expected = asSamples("raftkv_client_answers_total", "operation", ANSWERS);
    const names = [...new Set(nodes.flatMap((samples) => [...samples.keys()]))];
    for (const name of names.filter((sample) => sample.startsWith("raftkv_client_answers_total"))) {
      expect(sum(name), name).to.equal(expected.get(name) ?? 0);
    }
  });

  it("counts every error by its code", () => {
    const expected = asSamples("raftkv_client_refusals_total", "code", REFUSALS);
    const names = [...leader.keys()].filter((sample) => sample.startsWith("raftkv_client_refusals_total"));
    for (const name of names) {
      // The client retries after NOT_LEADER by itself, so the test cannot count those refusals.
      if (!name.includes("NOT_LEADER")) expect(sum(name), name).to.equal(expected.get(name) ?? 0);
    }
  });

  it("counts the events of watches", () => {
    expect(sum("raftkv_watch_events_total")).to.equal(WATCH_EVENTS);
  });

  it("reports the compaction floor and the progress of collection", () => {
    for (const samples of nodes) expect(samples.get("raftkv_store_collected_revision")).to.be.at.least(0);
    expect(onEachNode("raftkv_store_compaction_floor")).to.deep.equal(Array(3).fill(COMPACTION_FLOOR));
  });

  it("counts every write once where it was proposed, and once on every node where it was applied", () => {
    const writes = Object.values(WRITES).reduce((total, count) => total + count);
    // The put with an unknown lease went through the log too.
    const proposed = writes + REFUSALS.LEASE_NOT_FOUND;
    expect(sum("raftkv_proposals_total")).to.equal(proposed);
    expect(onEachNode("raftkv_proposals_committed_total")).to.deep.equal([proposed, proposed, proposed]);
    expect(sum("raftkv_write_seconds_count")).to.equal(proposed);
  });

  it("times as many linearizable reads as there were", () => {
    // There were 25 gets, a range, and four refused gets at a revision, which a majority confirms as well.
    expect(sum("raftkv_read_seconds_count")).to.equal(25 + 1 + 4);
  });

  it("has gauges for the current leader, pending writes, sessions, keys and followers' lag", () => {
    expect(sum("raftkv_raft_is_leader")).to.equal(1);
    expect(sum("raftkv_elections_won_total")).to.be.greaterThan(0);
    expect(sum("raftkv_elections_stood_total")).to.be.at.least(sum("raftkv_elections_won_total"));
    for (const samples of nodes) {
      expect(samples.get("raftkv_pending_writes")).to.equal(0);
      expect(samples.get("raftkv_append_inflight_bytes")).to.equal(0);
      expect(samples.get("raftkv_sessions")).to.equal(1);
      expect(samples.get("raftkv_leases")).to.equal(0);
      expect(samples.get("raftkv_watches")).to.equal(0);
      // 100 puts, of which 10 are deleted again, 6 by transactions, and the last one.
      expect(samples.get("raftkv_store_keys")).to.equal(100 - 10 + 6 + 1);
      expect(samples.get("raftkv_wal_sync_seconds_count")).to.equal(samples.get("raftkv_wal_fsyncs_total"));
      expect(samples.get("raftkv_apply_seconds_count")).to.be.greaterThan(0);
    }
    const lags = [...leader].filter(([sample]) => sample.startsWith("raftkv_follower_lag_entries"));
    expect(lags.map(([, lag]) => lag)).to.have.length(2);
  });
});
