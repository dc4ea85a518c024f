import { append, del, put } from "@raftkv/client";
import type { Client, Mirror, RaftKvError } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import { Examiner, judgedAtOnce } from "../../ledger/examiner.js";
import type { Ledger } from "../../ledger/ledger.js";
import type { Stage, Workload } from "../workload.js";
import { SCHEMA, isValid } from "./values.js";

const NAME = "mirror";
const PREFIX = "mirror/";
const KEYS = ["a", "b", "c", "d", "e", "f"].map((name) => PREFIX + name);
const MIRRORS = 3;

/** The size of all keys with their values. A mirror with this limit must never find them too large. */
const BYTES_MAX = KEYS.join("").length + KEYS.length;

type Copy = Mirror<number | string>;

const RUNS = new WeakMap<Ledger, Copy[]>();
/** These mirrors have the schema, so they keep an earlier value, or none, in place of one that it rejects. */
const CHECKED = new WeakSet<Copy>();

/** Compares every state of several mirrors with the model, while writers change the keys and compact the history. */
export const mirror: Workload = {
  name: NAME,
  // A mirror must fall behind a compaction before it reads its range again.
  faults: ["client-link", "reset"],
  ownShare: 0.02,
  async start(stage) {
    const { isAlone, ledger, load, pauseMs, random } = stage;
    const examiner = new Examiner(NAME, stage);
    const mirrors: Copy[] = [];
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
        if (copy === undefined || random.chance(0.1)) {
          const opened = await examiner.ask("read", () => open(stage, client));
          if (opened === undefined || opened instanceof Error) return;
          mirrors[count] = opened;
          if (random.chance(0.5)) copy?.close();
          else await copy?.[Symbol.asyncDispose]();
          if (copy?.connected === true) throw new Error("a closed mirror is connected");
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

async function open({ cluster, ledger, random }: Stage, client: Client): Promise<Copy> {
  const isChecked = random.chance(0.5);
  const copy: Copy = await client
    .mirror<number | string>(
      { prefix: PREFIX },
      {
        ...(isChecked && { schema: SCHEMA }),
        maxBytes: BYTES_MAX,
        consistency: random.pick(["linearizable", "serializable"] as const),
        onInvalid(key) {
          const wasInvalid = ledger.steps.some(
            ({ keys }) => keys.get(Buffer.from(key))?.value.toString() === "3",
          );
          if (!isChecked || !wasInvalid) cluster.world.fail(new Error(`a mirror finds ${key} invalid`));
        },
        onChange(changes, revision) {
          try {
            for (const { key, previous, value } of changes) {
              if (previous !== sum.get(key) || previous === value)
                throw new Error(`a mirror reports a wrong change of ${key}`);
              if (value === undefined) sum.delete(key);
              else sum.set(key, value);
            }
            check(copy, ledger, sum, revision);
            check(copy, ledger);
          } catch (error) {
            cluster.world.fail(error);
          }
        },
      },
    )
    .catch((error: RaftKvError) => {
      throw error.code === "TOO_LARGE" ? new Error(error.message) : error;
    });
  if (isChecked) CHECKED.add(copy);
  const sum = new Map(copy);
  check(copy, ledger);
  copy.signal.addEventListener("abort", () => {
    const { code, message } = copy.signal.reason as { code: string; message: string };
    if (code !== "CLOSED") cluster.world.fail(new Error(`a mirror has failed: ${message}`));
  });
  return copy;
}

async function reach(copy: Copy, ledger: Ledger, revision: number, timeoutMs?: number): Promise<void> {
  await copy.reach(revision, timeoutMs === undefined ? {} : { timeoutMs }).catch((error: Error) => {
    // The examiner would excuse this code, although the cluster has reached the revision.
    throw "code" in error && error.code === "FUTURE_REVISION" ? new Error(error.message) : error;
  });
  if (copy.revision < revision) throw new Error(`a mirror is at ${copy.revision} after reaching ${revision}`);
  check(copy, ledger);
}

function check(copy: Copy, { steps }: Ledger, contents = new Map(copy), revision = copy.revision): void {
  const own = new Map(copy);
  const keys = steps.findLast((step) => step.revision <= revision)?.keys.all() ?? [];
  const model = keys
    .map(({ key, value }) => [Buffer.from(key).toString(), Buffer.from(value).toString()] as const)
    .filter(([key]) => KEYS.includes(key));
  const invalid = model.flatMap(([key, value]) => (CHECKED.has(copy) && !isValid(value) ? [key] : []));
  const disagrees = (key: string): boolean =>
    invalid.includes(key) && !own.has(key)
      ? !copy.has(key)
      : copy.get(key) !== own.get(key) || copy.has(key) !== own.has(key);
  if (copy.size !== own.size || KEYS.some(disagrees))
    throw new Error(`a mirror's size and keys disagree with its entries, ${[...own].join(" ")}`);
  const wasStored = (key: string, value: string): boolean =>
    steps.some(
      (step) => step.revision < revision && step.keys.get(Buffer.from(key))?.value.toString() === value,
    );
  const expected = model
    .map(([key, value]) => [key, invalid.includes(key) ? String(contents.get(key)) : value] as const)
    .filter(([key, value]) => !invalid.includes(key) || (isValid(value) && wasStored(key, value)))
    .join(" ");
  const actual = [...contents].map(String).sort().join(" ");
  if (actual !== expected)
    throw new Error(`a mirror has "${actual}" at revision ${revision}, but the model has "${expected}"`);
}
