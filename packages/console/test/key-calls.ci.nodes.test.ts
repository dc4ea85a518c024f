// `addAnn` turns users on. The user ann may read and write `team/`, and may only read `public/` and the key `motd`.
// In a call, `from: ""` starts a listing, and `revision: 0` reads the latest revision.
import { request } from "node:http";
import { Random, closeWithTest, seed, until } from "@raftkv/kit";
import { expect } from "chai";
import { startConsole } from "./support/browser.js";
import { PASSWORD, addAnn, codeOf, visit } from "./support/visit.js";
import type { Answer, Caller } from "./support/visit.js";

/** The arguments of a put that only creates a key, and gives it no expiry. */
const NEW = { modRevision: 0, ttlMs: 0 };

/** Starts one node. `client` is an ordinary client of it, and `call` sends a request as the console's page does. */
async function setUp() {
  const cluster = await startConsole();
  return { client: await cluster.connect(), call: await visit(cluster) };
}

/** Follows the cursors as the page does, and returns each row as "key" or "folder/ count". */
async function browseAll(call: Caller, prefix: string, limit = 50): Promise<string[]> {
  const lines: string[] = [];
  for (let from: string | null = ""; from !== null;) {
    const page: Answer<"browse"> = await call("browse", { prefix, from, limit });
    for (const row of page.rows) {
      if (row.kind === "key") lines.push(row.key);
      else lines.push(`${row.key} ${row.count + (await countRest(call, row.key, row.next))}`);
    }
    from = page.next;
  }
  return lines;
}

/** Counts the keys of a folder from the cursor at which its row stopped counting. */
async function countRest(call: Caller, prefix: string, from: string | null): Promise<number> {
  if (from === null) return 0;
  const { count, next } = await call("count", { prefix, from, revision: 0 });
  return count + (await countRest(call, prefix, next));
}

/** The model of `browseAll`. */
function expectedRows(keys: readonly string[], prefix: string): string[] {
  const rowOf = (key: string): string => {
    const slash = key.indexOf("/", prefix.length);
    return slash === -1 ? key : key.slice(0, slash + 1);
  };
  const isFolder = (row: string): boolean => row.includes("/", prefix.length);
  const counts = new Map<string, number>();
  const sorted = keys.filter((key) => key.startsWith(prefix)).sort();
  for (const row of sorted.map(rowOf)) counts.set(row, (counts.get(row) ?? 0) + 1);
  return [...counts].map(([row, count]) => (isFolder(row) ? `${row} ${count}` : row));
}

/** Draws up to 3,000 different keys of one to six parts, which share many prefixes. */
function drawKeys(random: Random): string[] {
  const drawPart = (): string => random.pick(["a", "b", "/", "/", "0", "\xff", ".", "ab/"]);
  const drawKey = (): string => Array.from({ length: 1 + random.below(6) }, drawPart).join("");
  return [...new Set(Array.from({ length: 3_000 }, drawKey))];
}

describe("the console's calls for keys", () => {
  it("lists and counts random keys as a model does, for any prefix and page size, without the records of streams @long", async () => {
    const random = new Random(seed());
    const { client, call } = await setUp();
    const keys = drawKeys(random);
    await Promise.all(keys.map((key) => client.put(Buffer.from(key, "latin1"), "v")));
    for (const name of ["a/stream", "only-a-stream/s"])
      await Promise.all(Array.from({ length: 300 }, () => client.stream(name).append([{ body: "r" }])));
    for (const prefix of ["", "a", "a/", "/", "\xff", "\xff\xff", "none/"]) {
      const pageSize = 7 + random.below(100);
      const rows = await browseAll(call, prefix, pageSize);
      expect(rows, JSON.stringify(prefix)).to.deep.equal(expectedRows(keys, prefix));
    }
  });

  it("reaches the keys behind many deleted ones, and pages large values without a gap @long", async () => {
    const { client, call } = await setUp();
    await Promise.all(Array.from({ length: 20_000 }, (_, at) => client.put(`a/${at}`, "")));
    await client.delete({ prefix: "a/" });
    const keys = Array.from({ length: 12 }, (_, at) => `b${at + 10}`);
    await Promise.all(keys.map((key) => client.put(key, "x".repeat(500_000))));
    expect(await browseAll(call, "")).to.deep.equal(keys);
    const pages: string[][] = [];
    for (let from: string | null = ""; from !== null;) {
      const page: Answer<"exportPage"> = await call("exportPage", { prefix: "", from, revision: 0 });
      pages.push(page.entries.map(({ key }) => key));
      from = page.next;
    }
    expect(pages.flat()).to.deep.equal(keys);
    expect(Math.max(...pages.map(({ length }) => length))).to.be.below(8);
  });

  it("offers a change only where the user may both write and read", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    await client.auth.addRole("drop");
    await client.auth.allow("drop", "write", { prefix: "drop/" });
    await addAnn(client);
    await (await cluster.connect({ user: "root", password: PASSWORD })).auth.grant("ann", "drop");
    const call = await visit(cluster, { user: "ann" });
    const may = async (prefix: string) => (await call("browse", { prefix, from: "", limit: 1 })).may;
    expect(await may("drop/")).to.deep.equal({ create: false, remove: false });
    expect(await may("")).to.deep.equal({ create: true, remove: false });
    expect(await may("team/")).to.deep.equal({ create: true, remove: true });
  });

  it("keeps serving probes and users while anonymous clients stall their calls (C7)", async () => {
    const cluster = await startConsole();
    await addAnn(await cluster.connect());
    const call = await visit(cluster, { user: "ann" });
    const headers = { "content-type": "application/json", "content-length": 100 };
    const url = `http://${cluster.endpoint("n1")}/console/api/login`;
    let refused = 0;
    for (let at = 0; at < 40; at += 1) {
      const stalled = request(url, { method: "POST", headers, agent: false });
      closeWithTest({ close: () => void stalled.destroy() });
      stalled.on("error", () => undefined);
      stalled.on("response", ({ statusCode }) => {
        if (statusCode === 503) refused += 1;
      });
      // The other 99 bytes of the body never come.
      stalled.write("{");
    }
    await until("the calls beyond the anonymous clients' share are refused", () => refused >= 8);
    expect(await call("session", {})).to.include({ user: "ann" });
    expect((await fetch(`http://${cluster.endpoint("n1")}/ready`)).status).to.equal(200);
  });

  it("searches for a substring of keys regardless of case, and continues at the cursor", async () => {
    const { client, call } = await setUp();
    for (const key of ["a/Ärger", "b/other", "c/a\u0308rger/x", "d/ÄRGER"]) await client.put(key, "v");
    const first = await call("search", { prefix: "", from: "", limit: 2, text: "ärg" });
    const rest = await call("search", { prefix: "", from: first.next ?? "", limit: 2, text: "ärg" });
    expect(first.rows.map(({ key }) => key[0])).to.deep.equal(["a", "c"]);
    expect(rest.rows.map(({ key }) => key[0])).to.deep.equal(["d"]);
    expect(first.searched + rest.searched).to.equal(4);
    expect(rest.next).to.equal(null);
  });

  it("puts through a follower only if modRevision matches, and keeps the key's expiry or lease @long", async () => {
    const cluster = await startConsole({ nodes: 3 });
    const { name: leader } = await cluster.leader();
    const client = await cluster.connect();
    const call = await visit(cluster, { node: leader === "n1" ? "n2" : "n1" });
    const lease = await client.lease({ ttlSeconds: 600 });
    await client.put("leased", "1", { lease });
    await call("put", { key: "expiring", value: "1", modRevision: 0, ttlMs: 3_600_000 });

    for (const key of ["leased", "expiring"]) {
      // Of two puts with the same modRevision one wins, which makes that modRevision stale.
      const modRevision = (await client.get(key))?.modRevision ?? 0;
      const answers = await Promise.all(
        ["2", "3"].map((value) => call("put", { key, value, modRevision, ttlMs: 0 })),
      );
      expect(answers.filter(({ isDone }) => isDone)).to.have.length(1);
      expect(await call("put", { key, value: "4", ...NEW })).to.deep.equal({ isDone: false });
      expect(await call("remove", { key, modRevision })).to.deep.equal({ isDone: false });
      const { entry } = await call("get", { key, revision: 0, known: 0 });
      expect(entry).to.include({ version: 2, expires: true, lease: key === "leased" ? lease.id : 0 });
      expect(entry?.remainingMs).to.be.above(0);
    }

    const { entries } = await call("exportPage", { prefix: "", from: "", revision: 0 });
    const [expiring, leased] = entries;
    expect(expiring?.ttlMs).to.be.within(600_001, 3_600_000);
    expect(leased).to.include({ lease: lease.id, ttlMs: 0 });
  });

  it("deletes a prefix only if nothing under it was written since the count", async () => {
    const { client, call } = await setUp();
    for (const key of ["a/1", "a/2", "a0"]) await client.put(key, "v");
    const count = () => call("count", { prefix: "a/", from: "", revision: 0 });
    const { revision } = await count();
    await client.put("a/3", "v");
    expect(await call("removePrefix", { prefix: "a/", revision })).to.deep.equal({ isDone: false });
    const beyond = call("removePrefix", { prefix: "a/", revision: Number.MAX_SAFE_INTEGER });
    expect(await codeOf(beyond), "a number that no replica could decode").to.equal("INVALID_ARGUMENT");
    const again = await count();
    expect(again.count).to.equal(3);
    expect(await call("removePrefix", { prefix: "a/", revision: again.revision })).to.deep.equal({
      isDone: true,
    });
    expect(await browseAll(call, "")).to.deep.equal(["a0"]);
  });

  it("lists a key's versions page by page, as far as the history reaches", async () => {
    const { client, call } = await setUp();
    const revisions: number[] = [];
    for (let version = 1; version <= 30; version += 1)
      revisions.push((await client.put("k", `v${version}`)).revision);
    const revisionOf = (version: number): number => revisions[version - 1] ?? 0;
    await client.compact(revisionOf(5));

    const first = await call("versions", { key: "k", revision: revisionOf(30) });
    const rest = await call("versions", { key: "k", revision: first.next ?? 0 });
    const from30DownTo5 = Array.from({ length: 26 }, (_, at) => `v${30 - at}`);
    expect([...first.rows, ...rest.rows].map(({ preview }) => preview)).to.deep.equal(from30DownTo5);
    expect(rest.next).to.equal(null);
    expect(await codeOf(call("get", { key: "k", revision: revisionOf(1), known: 0 }))).to.equal("COMPACTED");
    expect(await codeOf(call("count", { prefix: "", from: "", revision: 999 }))).to.equal("FUTURE_REVISION");
  });

  it("reveals and changes only what the user's role allows (A3)", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    const lease = await client.lease({ ttlSeconds: 600 });
    for (const key of ["motd", "motd-secret", "public/a", "secret/a", "team/a", "team0secret"])
      await client.put(key, "v", { lease });
    for (const name of ["secret/events", "team/events"]) await client.stream(name).append([{ body: "r" }]);
    await client.queue("secret").add(1);
    for (const name of ["secret/lock", "team/lock"]) await client.lock(name, { ttlSeconds: 600 });
    await addAnn(client);
    const call = await visit(cluster, { user: "ann" });

    // No listing mentions what ann may not read.
    expect(await browseAll(call, "", 1)).to.deep.equal(["motd", "public/ 1", "team/ 2"]);
    const all = { prefix: "", from: "" };
    const answers = JSON.stringify([
      await call("search", { ...all, limit: 50, text: "" }),
      await call("exportPage", { ...all, revision: 0 }),
      await call("streams", { prefix: "", after: "" }),
      await call("queues", { namespace: "", from: "" }),
      await call("namespacedQueues", { after: "" }),
      await call("leases", { from: 0 }),
      await call("locks", { from: 0 }),
      await call("users", {}),
    ]);
    expect(answers)
      .to.contain("team/events")
      .and.contain("team/lock")
      .and.not.match(/secret|hidden-role|"root"/);

    // Every call that names such a thing, or changes what she may only read, is refused.
    const queue = { namespace: "", name: "secret" };
    const refused = [
      call("get", { key: "secret/a", revision: 0, known: 0 }),
      call("versions", { key: "secret/a", revision: 5 }),
      call("put", { key: "public/b", value: "", ...NEW }),
      call("remove", { key: "motd", modRevision: 1 }),
      call("removePrefix", { prefix: "team", revision: 99 }),
      call("records", { name: "secret/events", before: 0, known: "" }),
      call("record", { name: "secret/events", seq: 0 }),
      call("lag", { name: "team/events", key: "secret/a" }),
      call("queueStatus", queue),
      call("queueSchedules", queue),
      call("jobs", { ...queue, state: "waiting", after: "" }),
      call("job", { ...queue, id: "1" }),
      call("changeJob", { ...queue, action: "remove", revision: 99, state: "dead", id: "1" }),
      call("changeJobs", { ...queue, action: "remove", revision: 99, state: "waiting", nowMs: 0, after: "" }),
      call("addJob", { ...queue, id: "new", data: "1", priority: "low", delayMs: 0 }),
      call("setPause", { ...queue, isPaused: 1 }),
      call("setPause", { ...queue, namespace: "public/", isPaused: 1 }),
      call("unschedule", { ...queue, schedule: "a" }),
      call("transferLeadership", { name: "n1" }),
      call("promote", { name: "n1" }),
    ];
    expect(await Promise.all(refused.map(codeOf))).to.deep.equal(refused.map(() => "PERMISSION_DENIED"));
  });
});
