import { append, del, put } from "@raftkv/client";
import type { Client, Mirror } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import { Examiner, judgedAtOnce } from "../../ledger/examiner.js";
import type { Ledger } from "../../ledger/ledger.js";
import type { Stage, Workload } from "../workload.js";

const NAME = "mirror";
const PREFIX = "mirror/";
const KEYS = ["a", "b", "c", "d", "e", "f"].map((name) => PREFIX + name);
const MIRRORS = 3;

const RUNS = new WeakMap<Ledger, Mirror[]>();

/** Compares every state of several mirrors with the model, while writers change the keys and compact the history. */
export const mirror: Workload = {
  name: NAME,
  // A mirror must fall behind a compaction before it reads its range again.
  faults: ["client-link", "reset"],
  ownShare: 0.02,
  async start(stage) {
    const { isAlone, ledger, load, pauseMs, random } = stage;
    const examiner = new Examiner(NAME, stage);
    const mirrors: Mirror[] = [];
    RUNS.set(ledger, mirrors);
    const writer = await load.client();
    load.loop(random.fork(), pauseMs / 2, async () => {
      await examiner.ask("write", () => write(writer, random));
      if (isAlone && random.chance(0.3))
        await examiner.ask("write", () => writer.compact(ledger.last.revision));
    });
    for (let count = 0; count < MIRRORS; count += 1) {
      const client = await load.client();
      load.loop(random.fork(), 4 * pauseMs, async () => {
        const copy = mirrors[count];
        if (copy === undefined || random.chance(0.05)) {
          const opened = await examiner.ask("read", () => open(stage, client));
          if (opened === undefined || opened instanceof Error) return;
          copy?.close();
          mirrors[count] = opened;
        } else await examiner.ask("read", () => reach(copy, ledger, examiner.known.revision));
      });
    }
    load.loop(random.fork(), pauseMs, async () => {
      await examiner.write(put("beside-mirror", "").op, () => writer.put("beside-mirror", ""));
    });
  },
  async finish({ ledger }, client) {
    const { revision } = await client.put("beside-mirror", "");
    for (const copy of (RUNS.get(ledger) ?? []).filter(Boolean)) await reach(copy, ledger, revision, 60_000);
  },
  judge: judgedAtOnce,
};

function write(client: Client, random: Random): Promise<unknown> {
  const operations = random
    .shuffled(KEYS)
    .slice(0, random.between(1, 3))
    .map((key) => {
      if (random.chance(0.4)) return del(key);
      return put(key, String(random.below(4)), random.chance(0.2) ? { ttlSeconds: 0.3 } : {});
    });
  if (random.chance(0.1)) operations.push(append(`${PREFIX}stream`, [{ body: "" }]));
  return client
    .txn()
    .then(...operations)
    .commit();
}

async function open({ cluster, ledger }: Stage, client: Client): Promise<Mirror> {
  const copy: Mirror = await client.mirror(
    { prefix: PREFIX },
    {
      onChange(changes, revision) {
        try {
          for (const { key, previous, value } of changes) {
            if (previous !== sum.get(key) || previous === value)
              throw new Error(`a mirror reports a wrong change of ${key}`);
            if (value === undefined) sum.delete(key);
            else sum.set(key, value);
          }
          check(sum, revision, ledger);
          check(copy, copy.revision, ledger);
        } catch (error) {
          cluster.world.fail(error);
        }
      },
    },
  );
  const sum = new Map(copy);
  check(copy, copy.revision, ledger);
  copy.signal.addEventListener("abort", () => {
    const { code, message } = copy.signal.reason as { code: string; message: string };
    if (code !== "CLOSED") cluster.world.fail(new Error(`a mirror has failed: ${message}`));
  });
  return copy;
}

async function reach(copy: Mirror, ledger: Ledger, revision: number, timeoutMs?: number): Promise<void> {
  await copy.reach(revision, timeoutMs === undefined ? {} : { timeoutMs }).catch((error: Error) => {
    // The examiner would excuse this code, although the cluster has reached the revision.
    throw "code" in error && error.code === "FUTURE_REVISION" ? new Error(error.message) : error;
  });
  if (copy.revision < revision) throw new Error(`a mirror is at ${copy.revision} after reaching ${revision}`);
  check(copy, copy.revision, ledger);
}

function check(contents: Iterable<[string, string]>, revision: number, { steps }: Ledger): void {
  const keys = steps.findLast((step) => step.revision <= revision)?.keys.all() ?? [];
  const model = keys.map(({ key, value }) => [key, value].map((bytes) => Buffer.from(bytes).toString()));
  const expected = model.filter(([key = ""]) => KEYS.includes(key)).join(" ");
  const actual = [...contents].map(String).sort().join(" ");
  if (actual !== expected)
    throw new Error(`a mirror has "${actual}" at revision ${revision}, but the model has "${expected}"`);
}
