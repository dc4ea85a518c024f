import { request } from "node:http";
import { Random, closeWithTest, itLong, seed, until } from "@raftkv/kit";
import { expect } from "chai";
import { startConsole } from "./support/browser.js";
import { PASSWORD, addAnn, codeOf, visit } from "./support/visit.js";
import type { Answer, Caller } from "./support/visit.js";

const NEW = { modRevision: 0, ttlMs: 0 };

/** Follows the cursors as the page does, and returns each row as "key" or "folder/ count". */
async function browseAll(call: Caller, prefix: string, limit = 50): Promise<string[]> {
  const lines: string[] = [];
  for (let from: string | null = ""; from !== null;) {
    const page: Answer<"browse"> = await call("browse", { prefix, from, limit });
    for (const row of page.rows)
      lines.push(
        row.kind === "key" ? row.key : `${row.key} ${row.count + (await countFrom(call, row.key, row.next))}`,
      );
    from = page.next;
  }
  return lines;
}

async function countFrom(call: Caller, prefix: string, from: string | null): Promise<number> {
  if (from === null) return 0;
  const { count, next } = await call("count", { prefix, from, revision: 0 });
  return count + (await countFrom(call, prefix, next));
}

function expectedRows(keys: readonly string[], prefix: string): string[] {
  const rows = new Map<string, number>();
  for (const key of keys.filter((each) => each.startsWith(prefix)).sort()) {
    const slash = key.indexOf("/", prefix.length);
    const name = slash === -1 ? key : key.slice(0, slash + 1);
    rows.set(name, slash === -1 ? 0 : (rows.get(name) ?? 0) + 1);
  }
  return [...rows].map(([name, count]) => (count === 0 ? name : `${name} ${count}`));
}

describe("the console's calls for keys", () => {
  it("lists and counts random keys as a model does, for any prefix and page size, without the records of streams", async () => {
    const random = new Random(seed());
    const cluster = await startConsole();
    const [client, call] = [await cluster.connect(), await visit(cluster)];
    const part = (): string => random.pick(["a", "b", "/", "/", "0", "\xff", ".", "ab/"]);
    const keys = [
      ...new Set(
        Array.from({ length: 3_000 }, () => Array.from({ length: 1 + random.below(6) }, part).join("")),
      ),
    ];
    await Promise.all(keys.map((key) => client.put(Buffer.from(key, "latin1"), "v")));
    for (const name of ["a/stream", "only-a-stream/s"])
      await Promise.all(Array.from({ length: 300 }, () => client.stream(name).append([{ body: "r" }])));
    for (const prefix of ["", "a", "a/", "/", "\xff", "\xff\xff", "none/"])
      expect(await browseAll(call, prefix, 7 + random.below(100)), JSON.stringify(prefix)).to.deep.equal(
        expectedRows(keys, prefix),
      );
  });

  itLong("reaches the keys behind many deleted ones, and pages large values without a gap", async () => {
    const cluster = await startConsole();
    const [client, call] = [await cluster.connect(), await visit(cluster)];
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
    let refused = 0;
    for (let at = 0; at < 40; at += 1) {
      const stalled = request(`http://${cluster.endpoint("n1")}/console/api/login`, {
        method: "POST",
        headers,
        agent: false,
      });
      stalled
        .on("response", ({ statusCode }) => (refused += Number(statusCode === 503)))
        .on("error", () => undefined)
        .write("{");
      closeWithTest({ close: () => void stalled.destroy() });
    }
    await until("the calls beyond the strangers' share are refused", () => refused >= 8);
    expect(await call("session", {})).to.include({ user: "ann" });
    expect((await fetch(`http://${cluster.endpoint("n1")}/ready`)).status).to.equal(200);
  });

  it("searches for a substring of keys regardless of case, and continues at the cursor", async () => {
    const cluster = await startConsole();
    const [client, call] = [await cluster.connect(), await visit(cluster)];
    for (const key of ["a/Ärger", "b/other", "c/a\u0308rger/x", "d/ÄRGER"]) await client.put(key, "v");
    const first = await call("search", { prefix: "", from: "", limit: 2, text: "ärg" });
    const rest = await call("search", { prefix: "", from: first.next ?? "", limit: 2, text: "ärg" });
    expect([first, rest].map(({ rows }) => rows.map(({ key }) => key[0]))).to.deep.equal([["a", "c"], ["d"]]);
    expect([first.searched + rest.searched, rest.next]).to.deep.equal([4, null]);
  });

  it("puts through a follower only if modRevision matches, and keeps the key's expiry or lease", async () => {
    const cluster = await startConsole({ nodes: 3 });
    const { name: leader } = await cluster.leader();
    const client = await cluster.connect();
    const call = await visit(cluster, { node: leader === "n1" ? "n2" : "n1" });
    const lease = await client.lease({ ttlSeconds: 600 });
    await client.put("leased", "1", { lease });
    await call("put", { key: "expiring", value: "1", modRevision: 0, ttlMs: 3_600_000 });
    for (const key of ["leased", "expiring"]) {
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
    expect(entries[0]?.ttlMs).to.be.within(600_001, 3_600_000);
    expect(entries[1]).to.include({ lease: lease.id, ttlMs: 0 });
  });

  it("deletes a prefix only if nothing under it was written since the count", async () => {
    const cluster = await startConsole();
    const [client, call] = [await cluster.connect(), await visit(cluster)];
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
    const cluster = await startConsole();
    const [client, call] = [await cluster.connect(), await visit(cluster)];
    const revisions = [];
    for (let version = 1; version <= 30; version += 1)
      revisions.push((await client.put("k", `v${version}`)).revision);
    await client.compact(revisions[4] ?? 0);
    const first = await call("versions", { key: "k", revision: revisions[29] ?? 0 });
    const rest = await call("versions", { key: "k", revision: first.next ?? 0 });
    expect([...first.rows, ...rest.rows].map(({ preview }) => preview)).to.deep.equal(
      Array.from({ length: 26 }, (_, at) => `v${30 - at}`),
    );
    expect(rest.next).to.equal(null);
    expect(await codeOf(call("get", { key: "k", revision: revisions[0] ?? 0, known: 0 }))).to.equal(
      "COMPACTED",
    );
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
      call("addJob", { ...queue, data: "1", priority: "low", delayMs: 0 }),
      call("setPause", { ...queue, isPaused: 1 }),
      call("setPause", { ...queue, namespace: "public/", isPaused: 1 }),
      call("unschedule", { ...queue, schedule: "a" }),
      call("transferLeadership", { name: "n1" }),
      call("promote", { name: "n1" }),
    ];
    expect(await Promise.all(refused.map(codeOf))).to.deep.equal(refused.map(() => "PERMISSION_DENIED"));
  });
});
