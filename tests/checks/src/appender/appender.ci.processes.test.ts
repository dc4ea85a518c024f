// `append(batch)` resolves when the batch is answered. With a callback, it resolves once the pipeline has accepted
// the batch, and the answer goes to the callback. `codeOf` gives a promise's error code, or "none" if it succeeds.

import { connect, put } from "@raftkv/client";
import type { Appender, Client } from "@raftkv/client";
import { expect } from "chai";
import { PATIENCE_MS, codeOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { slowLink } from "./slow-link.js";

/** Returns every value that `key` has had, in order. */
async function valuesOf(client: Client, key: string): Promise<string[]> {
  const now = await client.get(key);
  if (now === null) return [];
  const values: string[] = [];
  const options = { fromRevision: now.createRevision, signal: AbortSignal.timeout(PATIENCE_MS) };
  for await (const { kv, revision } of client.watch(key, options)) {
    values.push(kv?.text() ?? "deleted");
    if (revision >= now.modRevision) break;
  }
  return values;
}

/** Returns "0", "1" and so on. */
const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i));

describe("Appender, against a real cluster (C3, C4)", () => {
  let cluster: LocalNodes;
  let client: Client;

  before(async () => {
    cluster = await startCluster();
    client = await cluster.connect();
  });

  it("rejects an append with CLOSED after close", async () => {
    const appender = client.appender();
    await appender.close();
    expect(await codeOf(appender.append([put("before", "0")]))).to.equal("CLOSED");
    expect(await client.get("before")).to.equal(null);
  });

  it("close waits until all appends are answered and their callbacks have run", async () => {
    const appender = client.appender({ pipelineSize: 4 });
    let calledBack = 0;
    for (const i of numbers(10)) await appender.append([put("after", i)], () => (calledBack += 1));
    await appender.close();
    expect(calledBack).to.equal(10);
    expect(await valuesOf(client, "after")).to.deep.equal(numbers(10));
  });

  it("close finishes the accepted appends, and never sends those that still wait", async () => {
    const appender = client.appender({ pipelineSize: 2 });
    const appended = numbers(20).map((i) => codeOf(appender.append([put("during", i)])));
    await appender.close();
    const codes = await Promise.all(appended);
    const done = codes.filter((code) => code === "none").length;
    expect(codes).to.deep.equal([
      ...Array<string>(done).fill("none"),
      ...Array<string>(20 - done).fill("CLOSED"),
    ]);
    expect(await valuesOf(client, "during")).to.deep.equal(numbers(done));
  });

  it("close inside a callback does not wait for that callback", async () => {
    const appender = client.appender();
    const closed = new Promise<void>((resolve, reject) => {
      const callback = (): Promise<void> => appender.close().then(resolve, reject);
      appender.append([put("inside", "0")], callback).catch(reject);
    });
    await closed;
    expect(await codeOf(appender.append([put("inside", "1")]))).to.equal("CLOSED");
  });

  it("an append inside a callback with a full pipeline does not deadlock", async () => {
    const appender = client.appender({ pipelineSize: 1 });
    const calledBack: string[] = [];
    const depthMax = 5;
    /** Appends `depth`, with a callback that appends the next depth. */
    const appendNested = async (depth: number): Promise<void> => {
      await appender.append([put("nested", String(depth))], async () => {
        calledBack.push(String(depth));
        if (depth < depthMax) await appendNested(depth + 1);
      });
    };
    const fillers = ["a", "b", "c"].map((name) =>
      appender.append([put("outer", name)], () => calledBack.push(name)),
    );
    await appendNested(0);
    await Promise.all(fillers);
    await until("all callbacks have run", () => calledBack.length === fillers.length + depthMax + 1);
    expect(await valuesOf(client, "nested")).to.deep.equal(numbers(depthMax + 1));
  });

  it("keeps the order of each of several callers", async () => {
    const appender = client.appender({ pipelineSize: 8 });
    const caller = async (name: string): Promise<void> => {
      for (const i of numbers(50)) await appender.append([put(name, i)], () => {});
    };
    const callers = ["caller-a", "caller-b", "caller-c"];
    await Promise.all(callers.map(caller));
    await appender.flush();
    for (const name of callers) expect(await valuesOf(client, name)).to.deep.equal(numbers(50));
  });

  it("never sends an append that times out behind a slow callback, and goes on afterwards", async () => {
    const appender = client.appender({ pipelineSize: 1 });
    let wake = (): void => {};
    const asleep = new Promise<void>((resolve) => {
      wake = resolve;
    });
    await appender.append([put("slow", "0")], () => asleep);
    await appender.append([put("slow", "1")], () => {});
    const late = appender.append([put("slow", "late")], () => {}, { timeoutMs: 100 });
    expect(await codeOf(late)).to.equal("TIMEOUT");
    wake();
    await appender.append([put("slow", "2")]);
    expect(await valuesOf(client, "slow")).to.deep.equal(numbers(3));
  });

  it("callbacks run in the order of the appends, one at a time", async () => {
    const appender = client.appender({ pipelineSize: 16 });
    const calledBack: string[] = [];
    let running = 0;
    for (const i of numbers(200)) {
      await appender.append([put(`order-${i}`, i)], async () => {
        running += 1;
        expect(running).to.equal(1);
        await new Promise((resolve) => setImmediate(resolve));
        calledBack.push(i);
        running -= 1;
      });
    }
    await appender.flush();
    expect(calledBack).to.deep.equal(numbers(200));
  });

  it("accepts exactly pipelineSize batches while no answer comes back", async () => {
    const link = await slowLink(cluster.endpoint((await cluster.leader()).name), 5);
    const slow = await connect({
      endpoints: [link.address],
      silenceTimeoutMs: PATIENCE_MS,
      timeoutMs: PATIENCE_MS,
    });
    try {
      const appender: Appender = slow.appender({ pipelineSize: 8 });
      await appender.append([put("pipeline", "0")]);
      link.hold(true);
      const accepted: string[] = [];
      const values = numbers(13).slice(1);
      const appended = values.map(async (value) => {
        await appender.append([put("pipeline", value)], () => {});
        accepted.push(value);
      });
      await Promise.all(appended.slice(0, 8));
      expect(accepted).to.deep.equal(values.slice(0, 8));
      link.hold(false);
      await Promise.all(appended);
      await appender.close();
      expect(await valuesOf(client, "pipeline")).to.deep.equal(numbers(13));
    } finally {
      await slow.close();
      await link.close();
    }
  });

  it("applies nothing that was submitted after a failed batch (F3)", async () => {
    const appender = client.appender({ pipelineSize: 8 });
    const unknownLease = { lease: 999_999 };
    const puts = numbers(10).map((i) => put("slip", i, i === "3" ? unknownLease : {}));
    const codes = await Promise.all(puts.map((one) => codeOf(appender.append([one]))));
    expect(codes).to.deep.equal([
      "none",
      "none",
      "none",
      "LEASE_NOT_FOUND",
      ...Array<string>(6).fill("CLOSED"),
    ]);
    expect(await valuesOf(client, "slip")).to.deep.equal(numbers(3));
  });

  it("loses, repeats and reorders nothing when the leader is killed twice @long", async () => {
    const processes = await startCluster({ processes: true, disk: true });
    const writer = await processes.connect();
    const appender = writer.appender({ pipelineSize: 8 });
    const errors: string[] = [];
    let calledBack = 0;
    let killed: string | null = null;
    for (const i of numbers(600)) {
      await appender.append([put("killed", i)], (_, error) => {
        calledBack += 1;
        if (error !== null) errors.push(error.message);
      });
      if (i === "200" || i === "400") {
        if (killed !== null) {
          processes.spawn(killed);
          await processes.ready(killed);
        }
        killed = (await processes.leader()).name;
        await processes.kill(killed);
      }
    }
    await appender.flush();
    expect(errors).to.deep.equal([]);
    expect(calledBack).to.equal(600);
    expect(await valuesOf(writer, "killed")).to.deep.equal(numbers(600));
  });
});
