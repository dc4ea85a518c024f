import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import type { Stage } from "../workloads/workload.js";
import type { OldVersions } from "./old-versions.js";

const PREFIX = "ballast/";
const LARGE_BYTES = [2_000, 200_000] as const;
const OVERWRITTEN_KEYS = 16;
const BURST = 48;
const TTL_MS = [40, 600] as const;

type Turn = (client: Client, random: Random, versions: OldVersions) => Promise<unknown>;

const putLarge: Turn = (client, random, versions) =>
  versions.put(client, `${PREFIX}large/${random.below(OVERWRITTEN_KEYS)}`, random.between(...LARGE_BYTES));

const changeSmall: Turn = (client, random, versions) => {
  const key = `${PREFIX}small/${random.below(OVERWRITTEN_KEYS)}`;
  return random.chance(0.2) ? versions.delete(client, key) : versions.put(client, key, random.below(300));
};

const putNewKeys: Turn = (client, random) =>
  Promise.all(
    Array.from({ length: BURST }, () =>
      client.put(`${PREFIX}new/${random.below(2 ** 30)}`, "x".repeat(random.between(8, 300))),
    ),
  );

/** Makes the store remove things: keys that expire, ranges of keys, and old history. */
const remove: Turn = async (client, random, versions) => {
  const lease = await client.lease({ ttlSeconds: random.between(...TTL_MS) / 1000 });
  lease.stop();
  const puts = ["a", "b", "c"].map((name) =>
    client.put(`${PREFIX}${name}/${lease.id}`, "", { lease: lease.id }),
  );
  await Promise.all(puts);
  const { revision } = await client.delete({ prefix: `${PREFIX}new/${random.below(10_000)}` });
  if (random.chance(0.1)) await versions.compact(client, random.between(1, revision));
};

/**
 * Starts the writes that the workloads are too light for. They make the store flush, merge and collect all the time,
 * without which a cut rarely finds it between two steps. The replay of the log and `versions` check them.
 */
export async function startBallast(
  { load, pauseMs, random: all }: Stage,
  versions: OldVersions,
): Promise<void> {
  const client = await load.client();
  for (const turn of [putLarge, putLarge, changeSmall, putNewKeys, remove]) {
    const random = all.fork();
    load.loop(random, pauseMs, async () => {
      await turn(client, random, versions).catch((error: unknown) => {
        if (!(error instanceof RaftKvError)) throw error;
      });
    });
  }
}
