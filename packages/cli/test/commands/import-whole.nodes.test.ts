import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, closeWithTest, until } from "@raftkv/kit";
import { expect } from "chai";
import { commandsOnOneNode } from "../support/one-node-commands.js";

describe("raftkv import of queues and streams, which span several keys", () => {
  const { must, node, run } = commandsOnOneNode();
  const connected = async (): Promise<Client> => {
    const client = await connect({ endpoints: [node.endpoint], timeoutMs: PATIENCE_MS });
    closeWithTest(client);
    return client;
  };
  /** Exports the prefix `from` and renames it to `to`. The two prefixes stand for a source and a target cluster. */
  const exportAsInput = async (from: string, to: string): Promise<{ input: Buffer }> => ({
    input: Buffer.from((await must(`export ${from} --prefix`)).replaceAll(`"${from}`, `"${to}`)),
  });

  it("gives running workers each job once with its data, and frees the ids (C15) @ci", async () => {
    const client = await connected();
    const source = client.namespace("a/").queue("sync");
    const target = client.namespace("b/").queue("sync");
    const padding = "x".repeat(2_000);
    const ids = Array.from({ length: 600 }, (_, at) => at);
    const add = (at: number) => {
      const isLarge = at % 3 === 0;
      const ownId = at % 2 === 1 ? `ü${at}` : undefined;
      return source.add({ at, padding: isLarge ? padding : "" }, { attempts: 1, id: ownId });
    };
    await Promise.all(ids.map(add));
    // This is the claim of a worker that ran in the source.
    await client.put("a/queues/sync/v1/claim/0123456789abcdef/1", "gone 1");
    // A queue reads the cluster's time from a stream. This job makes that stream differ from the source's.
    await target.add({ at: -1 });
    const runs: number[] = [];
    const worker = target.work(({ data }) => runs.push((data as { at: number }).at), { concurrency: 64 });
    await must("import --batch 10", await exportAsInput("a/", "b/"));
    await until("all jobs have run", () => runs.length > ids.length);
    await until(
      "no claim of the source is left",
      async () => (await client.count({ prefix: "b/queues/sync/v1/claim/0123" })) === 0,
    );
    await worker.close();
    expect(runs.toSorted((one, other) => one - other)).to.deep.equal([-1, ...ids]);
    expect((await client.getRange({ prefix: "b/" }, { skipStreams: true })).entries).to.deep.equal([]);
  });

  it("imports dead and delayed jobs, and skips a job whose id is already in the queue", async () => {
    const client = await connected();
    const source = client.namespace("c/").queue("mail");
    const target = client.namespace("d/").queue("mail");
    await source.add("x".repeat(2_000), { id: "dead", attempts: 1 });
    const failing = source.work(() => Promise.reject(new Error("no")), { onError: () => {} });
    await until("the job is dead", async () => (await source.counts()).dead === 1);
    await failing.close();
    await source.add("later", { delayMs: 3_600_000 });
    await source.add("old", { id: "both" });
    await target.add("new", { id: "both" });
    const exported = await exportAsInput("c/", "d/");
    const first = await run(["import"], exported);
    expect(first.err).to.match(/left out 1 job whose id .* "both".*SIDES_DIFFER/s);
    expect([first.code, (await run(["import", "--json"], exported)).code]).to.deep.equal([5, 5]);
    const again = await run(["import", "--json", "--if-absent"], exported);
    expect(again.err).to.contain("left out 3 jobs");
    expect(JSON.parse(String(again.out))).to.include({ keys: 0 });
    expect(await target.counts()).to.deep.equal({ waiting: 1, delayed: 1, active: 0, dead: 1 });
    expect([await target.remove("both"), await target.retry("dead")]).to.deep.equal([true, true]);
  });

  it("can be repeated, but fails if an ordered key has other items already", async () => {
    const client = await connected();
    const source = client.namespace("i/");
    await source.queue("mail").add("x".repeat(2_000), { id: "own" });
    await source.queue("mail").add("later", { delayMs: 3_600_000 });
    for (const item of [1, 2]) await source.orderedQueue("hooks").add("tenant", item);
    const exported = await exportAsInput("i/", "j/");
    for (let time = 0; time < 2; time += 1) await must("import", exported);
    await client.namespace("k/").orderedQueue("hooks").add("tenant", 3);
    expect(await run(["import"], await exportAsInput("i/", "k/"))).to.include({ code: 5 });
  });

  it("C19: adds a new schedule, but does not overwrite an existing one", async () => {
    const client = await connected();
    const source = client.namespace("g/").queue("mail");
    const target = client.namespace("h/").queue("mail");
    for (const name of ["both", "only"]) await source.schedule(name, { cron: "@daily" });
    await target.schedule("both", { cron: "@yearly" });
    expect((await run(["import"], await exportAsInput("g/", "h/"))).err).to.contain("left out 1 schedule");
    const crons = [];
    for await (const { cron } of target.schedules()) crons.push(cron);
    expect(crons).to.deep.equal(["@yearly", "@daily"]);
  });

  it("writes a consumer's position before its stream, and shows an HTTP stream only after its records", async () => {
    const client = await connected();
    const id = "0123456789abcdef".repeat(2);
    const pathValue = JSON.stringify({
      id,
      contentType: "text/plain",
      ttlSeconds: null,
      expiresAt: null,
      closed: false,
    });
    await client.put("e/http-streams/paths/chat", pathValue);
    await client.stream(`e/http-streams/records/${id}`).append([{ body: "one" }]);
    await client.put("e/position", "1");
    const { revision } = await client.put("mark", "");
    await must("import", await exportAsInput("e/", "f/"));
    // A path that does not have its final value yet is hidden from HTTP clients.
    const describeWrite = (key: string, value: string | undefined): string => {
      if (key.includes("/paths/")) return value === pathValue ? "path" : "hidden path";
      return /records|position/.exec(key)?.[0] ?? key;
    };
    const seen: string[] = [];
    for await (const { key, kv } of client.watch({ prefix: "f/" }, { fromRevision: revision })) {
      seen.push(describeWrite(key, kv?.text()));
      if (seen.includes("path")) break;
    }
    expect(seen).to.deep.equal(["hidden path", "position", "records", "path"]);
  });
});
