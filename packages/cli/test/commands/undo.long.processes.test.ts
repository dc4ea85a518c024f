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

/** Gives key N the value "old N". Every tenth key expires in a little over an hour. */
async function putOldValues(client: Client): Promise<void> {
  for (let from = 0; from < KEYS; from += 1_000) {
    const puts = Array.from({ length: 1_000 }, (_, at) =>
      put(keyOf(from + at), `old ${from + at}`, at % 10 === 1 ? { ttlSeconds: 3_600 + at } : {}),
    );
    await client
      .txn()
      .then(...puts)
      .commit();
  }
}

async function remainingMsByKey(client: Client): Promise<Map<string, number>> {
  const found = new Map<string, number>();
  for await (const { key, remainingMs } of client.expiringKeys())
    found.set(Buffer.from(key).toString(), remainingMs);
  return found;
}

/** Changes random keys until `stop`. `changed` has the last value of each, or null if it was deleted. */
function startRandomWriter(client: Client, random: Random) {
  const changed = new Map<string, string | null>();
  const stopping = new AbortController();
  const writing = (async () => {
    while (!stopping.signal.aborted) {
      const key = keyOf(random.below(KEYS));
      const action = ["delete", "put, then delete", "put"][random.below(3)];
      if (action !== "delete") {
        await client.put(key, "new");
        changed.set(key, "new");
      }
      if (action !== "put") {
        const { deleted } = await client.delete(key);
        if (deleted > 0) changed.set(key, null);
      }
    }
  })();
  const stop = (): Promise<void> => {
    stopping.abort();
    return writing;
  };
  return { changed, stop };
}

async function untilMiddleKeyIsRestored(client: Client): Promise<void> {
  for await (const { kv } of client.watch({ start: keyOf(KEYS / 2), end: keyOf(KEYS / 2 + 100) }))
    if (kv?.text().startsWith("old") === true) return;
}

/** Every key must have its old value, unless it was due soon or is among those that were `changed` later. */
async function expectOldValues(client: Client, changed: ReadonlyMap<string, string | null>): Promise<void> {
  const wanted = new Map<string, string | null>();
  for (let at = 0; at < KEYS; at += 1) wanted.set(keyOf(at), `old ${at}`);
  for (const key of DUE_SOON) wanted.set(key, null);
  for (const [key, value] of changed) wanted.set(key, value);
  const found = new Map<string, string>();
  for await (const kv of client.range(ALL)) found.set(kv.key, kv.text());
  const wrongKeys = [...wanted.keys()].filter((key) => (found.get(key) ?? null) !== wanted.get(key));
  expect(wrongKeys.slice(0, 10)).to.deep.equal([]);
}

describe("an undo of 100,000 keys, among which another client writes and deletes", function () {
  it("restores the rest when it is killed half way and run again, and keeps later changes (F14, F15)", async () => {
    const random = new Random(seed());
    const cluster = await startCluster({ processes: true });
    const client = await cluster.connect();
    const otherClient = await cluster.connect();
    await putOldValues(client);
    const remainingBefore = await remainingMsByKey(client);
    await client
      .txn()
      .then(...DUE_SOON.map((key) => put(key, "due", { ttlSeconds: 1 })))
      .commit();
    // The expiry of this key shows that the time to live of DUE_SOON is over.
    await client.put("alarm", "", { ttlSeconds: 1 });
    const { deleted, revision } = await client.delete(ALL);
    expect(deleted).to.be.at.least(KEYS - DUE_SOON.length);

    const writer = startRandomWriter(otherClient, random);
    await until(
      "the short lives are over, and keys are in the way",
      async () => writer.changed.size > 50 && (await client.get("alarm")) === null,
    );

    const undo = (...flags: string[]) =>
      startCommand(["kv", "undo", String(revision), ...flags], temporaryDirectory(), {
        RAFTKV_ENDPOINTS: cluster.endpoints.join(),
      });
    // Without --partial, the keys that are in the way make the undo refuse, with exit code 5.
    const refused = undo();
    expect(await refused.ended(), refused.output().slice(-300)).to.equal(5);
    const killed = undo("--partial");
    await untilMiddleKeyIsRestored(client);
    killed.child.kill("SIGKILL");
    await killed.ended();
    expect(await client.count(ALL)).to.be.within(KEYS / 3, KEYS * 0.9);
    const second = undo("--partial");
    expect(await second.ended(), second.output().slice(-300)).to.equal(0);
    await writer.stop();

    await expectOldValues(client, writer.changed);
    const remainingAfter = await remainingMsByKey(client);
    const untouched = [...remainingBefore].filter(([key]) => !writer.changed.has(key));
    expect([...remainingAfter.keys()].sort()).to.deep.equal(untouched.map(([key]) => key).sort());
    // At least the alarm's second has passed, so a key with more time left than that has had its due time renewed.
    const renewed = untouched.filter(
      ([key, beforeMs]) => (remainingAfter.get(key) ?? Infinity) > beforeMs - 1_000,
    );
    expect(renewed.slice(0, 10)).to.deep.equal([]);
  });
});
