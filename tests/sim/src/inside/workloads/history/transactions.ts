// The clients that undo and revert also change the same keys in `stm` and in the handlers of jobs.
import type { Client } from "@raftkv/client";
import { repeatsValues } from "./runs.js";
import { KEYS, textOf } from "./scene.js";
import type { Actor, Scene } from "./scene.js";

type Tx = Parameters<Parameters<Client["stm"]>[0]>[0];

/** One run of a function, which has read `seen` at `key`. The runs of one job or `stm` have the same `task`. */
interface Attempt {
  readonly task: number;
  readonly key: string;
  readonly seen: string | null;
}

export class Transactions {
  readonly #scene: Scene;
  readonly #byValue = new Map<string, Attempt>();
  readonly #stops: (() => void)[] = [];
  #tasks = 0;

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  start(actor: Actor): void {
    const { examiner, load, pauseMs } = this.#scene;
    const { client, random } = actor;
    const queue = client.queue<number>("past");
    const worker = queue.work(({ data }, tx) => this.#run(actor, data, tx), {
      concurrency: 4,
      onError: () => {},
    });
    const stop = (): void => void worker.close().catch(() => {});
    this.#stops.push(stop);
    load.atClose(stop);
    const send = (task: number) =>
      examiner.ask<unknown>("write", () =>
        random.chance(0.5) ? queue.add(task) : client.stm((tx) => this.#run(actor, task, tx)),
      );
    // Tasks that come together share revisions.
    load.loop(random.fork(), 6 * pauseMs, async () => {
      await Promise.all(Array.from({ length: random.between(1, 3) }, () => send(++this.#tasks)));
    });
  }

  async #run(actor: Actor, task: number, tx: Pick<Tx, "get" | "put">): Promise<void> {
    const { random } = actor;
    const key = random.pick(KEYS);
    const seen = (await tx.get(key))?.text() ?? null;
    const { value } = this.#scene.claims.sending(actor);
    this.#byValue.set(value, { task, key, seen });
    tx.put(random.chance(0.5) ? key : random.pick(KEYS), value, random.chance(0.2) ? { ttlSeconds: 1 } : {});
  }

  /** @throws {Error} a task has taken effect twice, or on a read that an undo, an expiry or a write had outdated. */
  check(): void {
    // The workload `lease` waits next for all short leases to end, and a worker would keep renewing its own.
    for (const stop of this.#stops) stop();
    const { stamps, steps } = this.#scene.ledger;
    const [tasks, earlier] = [new Set<number>(), new Set<string>()];
    for (const { step } of stamps.byRevision.values()) {
      const values = repeatsValues(step) ? [] : step.changes.map(({ kv }) => textOf(kv?.value ?? ""));
      for (const { key, seen, task } of values.flatMap((value) => this.#byValue.get(value) ?? [])) {
        if (tasks.has(task)) throw new Error(`a task takes effect twice: ${task} in entry ${step.index}`);
        tasks.add(task);
        const stored = steps[step.index - 1]?.keys.get(Buffer.from(key)) ?? null;
        const isOfSameRevision = seen !== null && this.#byValue.has(seen) && !earlier.has(seen);
        if (seen !== (stored && textOf(stored.value)) && !isOfSameRevision)
          throw new Error(`a task commits a stale read: ${key} as ${seen} in entry ${step.index}`);
      }
      for (const value of values) earlier.add(value);
    }
  }
}
