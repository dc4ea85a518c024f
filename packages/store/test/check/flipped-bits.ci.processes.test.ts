import { fork } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { cp } from "node:fs/promises";
import { dirname, join } from "node:path";
import { verifyStoreFiles } from "@raftkv/store";
import { expect } from "chai";
import { seed as drawnSeed } from "@raftkv/kit";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { whenCollected } from "../support/expect-records.js";
import { applyTo, durableNow, openWithGroup, whenWritten } from "../support/log.js";
import { withSeed } from "../support/random.js";
import { editRecords } from "../support/raw-records.js";
import { CHECKPOINTED, SMALL_BLOCKS, flipLog, placesIn } from "./flips.js";
import type { Flip, FlipTask, Outcome, Place } from "./flips.js";

/** The number of bits to flip in each kind of on-disk structure. If it is set, the test also prints the outcomes. */
const FLIPS_SETTING = process.env["RAFTKV_TEST_FLIPS"];
const FLIPS = Number(FLIPS_SETTING ?? 1);
/** The default seed is fixed, so that a new failure points to a code change. Longer runs draw a new seed. */
const SEED = FLIPS_SETTING === undefined ? 1_726_278_062 : drawnSeed();

/**
 * Creates the undamaged store, and returns the byte ranges of each kind of structure in its files. The store has
 * collected history. Unless `whileOpen`, it also has changes after its checkpoint, in the tables and in LevelDB's log.
 */
async function makeOriginal({
  original,
  directory,
  seed,
  whileOpen,
}: FlipTask): Promise<Map<string, Place[]>> {
  const operations = flipLog(seed);
  const store = await openWithGroup(original, SMALL_BLOCKS);
  await applyTo(store, operations, CHECKPOINTED);
  await store.checkpoint(durableNow);
  await whenCollected(store);
  // A rollback rewrites tables and would move the byte ranges, so a store that is damaged while open must need none.
  if (whileOpen) await store.checkpoint(durableNow);
  else {
    await applyTo(store, operations, CHECKPOINTED + 30);
    await store.checkpoint(() => Promise.reject(new Error("the log is behind"))).catch(() => undefined);
    await applyTo(store, operations, CHECKPOINTED + 35);
  }
  await whenWritten(store);
  await store.close();
  await cp(original, directory, { recursive: true });
  let records: [Buffer, Buffer][] = [];
  await editRecords(directory, (found) => void (records = found));
  return placesIn(original, records);
}

/**
 * Runs flips in a child process (flip-victim.ts), which fails if a read differs from the model. If LevelDB aborts that
 * process, `verifyStoreFiles` must find the damage.
 */
class Victim {
  readonly #task: FlipTask;
  #child: ChildProcess | null = null;

  constructor(task: FlipTask) {
    this.#task = task;
  }

  async outcomeOf(flip: Flip): Promise<Outcome> {
    const options = { cwd: dirname(this.#task.directory), execArgv: [], silent: true };
    this.#child ??= fork(new URL("flip-victim.js", import.meta.url), [JSON.stringify(this.#task)], options);
    const child = this.#child;
    const answer = await new Promise<{ outcome?: Outcome; failure?: string }>((resolve) => {
      child.removeAllListeners("message").removeAllListeners("exit");
      child.on("message", resolve);
      child.on("exit", (code, signal) => resolve(signal === null ? { failure: `exit ${code}` } : {}));
      child.send(flip);
    });
    if (answer.failure !== undefined) throw new Error(`${JSON.stringify(flip)}: ${answer.failure}`);
    if (answer.outcome !== undefined) return answer.outcome;
    this.#child = null;
    const found: unknown = await verifyStoreFiles(this.#task.directory).catch((error: unknown) => error);
    expect(found, `after ${child.signalCode} at ${JSON.stringify(flip)}`).to.include({
      code: "STORE_CORRUPT",
    });
    return "LevelDB ended the process";
  }

  async stop(): Promise<void> {
    if (this.#child?.kill("SIGKILL") === true) await once(this.#child, "exit");
  }
}

describe("Store with one flipped bit on disk", () => {
  afterEach(removeDirectories);

  for (const whileOpen of [false, true]) {
    const when = whileOpen ? "while it is open" : "before it opens";
    it(`S11, S13: a flip ${when} never causes a wrong value, a missing key or a skipped change`, async () => {
      await withSeed(SEED, async (random, seed) => {
        const root = await makeDirectory();
        const task = { original: join(root, "original"), directory: join(root, "copy"), seed, whileOpen };
        const places = await makeOriginal(task);
        expect([...places.keys()]).to.include.members([
          "change",
          "pack",
          "notes",
          "mark of a lease",
          "mark of removal",
        ]);
        const victim = new Victim(task);
        try {
          for (const [kind, ofKind] of places) {
            // An open store does not read the other files again.
            if (whileOpen && !/\.(ldb|table)$/.test(ofKind[0]?.file ?? "")) continue;
            const outcomes: Partial<Record<Outcome, number>> = {};
            for (let i = 0; i < FLIPS; i++) {
              const { file, from, to } = random.pick(ofKind);
              const outcome = await victim.outcomeOf({ file, bit: 8 * from + random.below(8 * (to - from)) });
              outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
            }
            if (FLIPS_SETTING !== undefined)
              process.stdout.write(`${when}, ${kind}: ${JSON.stringify(outcomes)}\n`);
          }
        } finally {
          await victim.stop();
        }
      });
    });
  }
});
