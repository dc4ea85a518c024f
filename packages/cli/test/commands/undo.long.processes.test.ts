import { put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { Random, seed, temporaryDirectory, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { startCommand } from "../support/process.js";

const KEYS = 100_000;
const ALL = { prefix: "k/" };
const keyOf = (at: number): string => `k/${String(at).padStart(6, "0")}`;
/** These keys get a time to live that is over before the undo, so they must not come back. */
const DUE_SOON = Array.from({ length: 100 }, (_, at) => keyOf(at * 1_000));

/** Returns each expiring key's remaining time, which is at most what it had at any earlier call. */
async function remaining(client: Client): Promise<Map<string, number>> {
  const found = new Map<string, number>();
  for await (const { key, remainingMs } of client.expiringKeys())
    found.set(Buffer.from(key).toString(), remainingMs);
  return found;
}

describe("an undo of 100,000 keys, among which another client writes and deletes", function () {
  this.timeout(300_000);

  it("restores the rest when it is killed half way and run again, and keeps later changes (F14, F15)", async () => {
    const random = new Random(seed());
    const cluster = await startCluster({ processes: true });
    const [client, other] = [await cluster.connect(), await cluster.connect()];
    for (let from = 0; from < KEYS; from += 1_000) {
      const puts = Array.from({ length: 1_000 }, (_, at) =>
        put(keyOf(from + at), `old ${from + at}`, at % 10 === 1 ? { ttlSeconds: 3_600 + at } : {}),
      );
      await client
        .txn()
        .then(...puts)
        .commit();
    }
    const before = await remaining(client);
    await client
      .txn()
      .then(...DUE_SOON.map((key) => put(key, "due", { ttlSeconds: 1 })))
      .commit();
    // The expiry of this key shows that the time to live of DUE_SOON is over.
    await client.put("alarm", "", { ttlSeconds: 1 });
    const { deleted, revision } = await client.delete(ALL);
    expect(deleted).to.be.at.least(KEYS - DUE_SOON.length);

    /** The last value that the other client gave to each key, or null if it deleted the key. */
    const later = new Map<string, string | null>();
    const stop = new AbortController();
    const writing = (async () => {
      while (!stop.signal.aborted) {
        const key = keyOf(random.below(KEYS));
        // 0 deletes the key, 1 puts and then deletes it, and 2 puts it.
        const kind = random.below(3);
        if (kind > 0) {
          await other.put(key, "new");
          later.set(key, "new");
        }
        if (kind < 2 && (await other.delete(key)).deleted > 0) later.set(key, null);
      }
    })();
    await until(
      "the short lives are over, and keys are in the way",
      async () => later.size > 50 && (await client.get("alarm")) === null,
    );

    const undo = (...flags: string[]) =>
      startCommand(["kv", "undo", String(revision), ...flags], temporaryDirectory(), {
        RAFTKV_ENDPOINTS: cluster.endpoints.join(),
      });
    const refused = undo();
    expect(await refused.ended(), refused.output().slice(-300)).to.equal(5);
    const killed = undo("--partial");
    for await (const { kv } of client.watch({ start: keyOf(KEYS / 2), end: keyOf(KEYS / 2 + 100) }))
      if (kv?.text().startsWith("old") === true) break;
    killed.child.kill("SIGKILL");
    await killed.ended();
    expect(await client.count(ALL)).to.be.within(KEYS / 3, KEYS * 0.9);
    const second = undo("--partial");
    expect(await second.ended(), second.output().slice(-300)).to.equal(0);
    stop.abort();
    await writing;

    const found = new Map<string, string>();
    for await (const kv of client.range(ALL)) found.set(kv.key, kv.text());
    const dueSoon = new Set(DUE_SOON);
    const wanted = (key: string, at: number): string | undefined => {
      if (later.has(key)) return later.get(key) ?? undefined;
      return dueSoon.has(key) ? undefined : `old ${at}`;
    };
    const wrong = Array.from({ length: KEYS }, (_, at) => keyOf(at)).filter(
      (key, at) => found.get(key) !== wanted(key, at),
    );
    expect(wrong.slice(0, 10)).to.deep.equal([]);
    // At least the alarm's second has passed, so a due time that was renewed or lost would show here.
    const after = await remaining(client);
    const kept = [...before].filter(([key]) => !later.has(key));
    expect([...after.keys()].sort()).to.deep.equal(kept.map(([key]) => key).sort());
    expect(kept.filter(([key, ms]) => (after.get(key) ?? Infinity) > ms - 1_000).slice(0, 10)).to.deep.equal(
      [],
    );
  });
});
