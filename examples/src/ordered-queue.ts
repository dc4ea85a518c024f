// A queue that runs the items of one key in order, and different keys side by side. Copy this file into your program.
// A key is one ordinary job, whose id is the key. Its items are numbered, and each run of the job handles the next one.
// ordered-jobs.ts shows how to use it, and docs/queues.md names its limits.
import type { Client, Job, JobOptions, Queue, Stm, Worker, WorkerOptions } from "raftkv";

type Retries = Pick<JobOptions, "attempts" | "backoffMs">;

const numberAt = async (tx: Stm, key: string): Promise<number> => Number((await tx.get(key))?.text() ?? 0);

export class OrderedQueue<Item> {
  /** This queue has one job for each key. Use it to count, pause and retry, but add nothing to it. */
  readonly jobs: Queue<string>;
  readonly #retries: Retries;

  constructor(client: Client, name: string, retries: Retries = {}) {
    this.jobs = client.queue<string>(name);
    this.#retries = retries;
  }

  /**
   * Adds an item when `tx` commits. The caller must await it, because it reads the item's number.
   * @throws {RaftKvError} INVALID_ARGUMENT if the key is no valid id of a job, or INVALID_VALUE for the item.
   */
  async add(tx: Stm, key: string, item: Item): Promise<void> {
    // The queue refuses data that JSON would silently empty, such as a Map. This job is made only for that check.
    // It is never enqueued, although tracing counts it as an add.
    (this.jobs as Queue).job(item);
    const json = JSON.stringify(item);
    // Every add enqueues the job, so that a key goes on after its job was removed. A taken id makes this do nothing.
    tx.enqueue(this.#jobOf(key));
    const { itemAt, tail } = this.#placesOf(key);
    // The increment comes before the read, so that the adds in one `Promise.all` get different numbers.
    tx.increment(tail);
    tx.put(itemAt(await numberAt(tx, tail)), json);
  }

  /** Starts a worker. The handler is like that of `queue.work`, and `job.id` is the item's key. */
  work(handler: (item: Item, job: Job<string>, tx: Stm) => unknown, options: WorkerOptions = {}): Worker {
    return this.jobs.work(async (job, tx) => {
      const { head, itemAt, tail } = this.#placesOf(job.id);
      const next = (await numberAt(tx, head)) + 1;
      const stored = await tx.get(itemAt(next));
      // Only a run without an item reads `tail`, because each add would otherwise make the handler run again.
      if (stored === null && next > (await numberAt(tx, tail))) {
        // These writes make the commit check the reads, so the key cannot end while an add slips in.
        for (const counter of [head, tail]) tx.delete(counter);
        return undefined;
      }
      // A missing item was skipped, so the run passes over it.
      const result = stored === null ? undefined : await handler(stored.json() as Item, job, tx);
      tx.delete(itemAt(next));
      tx.put(head, String(next));
      // The successor joins the back of the line, so a busy key takes turns with the others.
      tx.enqueue(this.#jobOf(job.id));
      return result;
    }, options);
  }

  /** Deletes and returns the item at which a dead key has stopped. The key goes on after `jobs.retry(key)`. */
  async skip(tx: Stm, key: string): Promise<Item | undefined> {
    const { head, itemAt } = this.#placesOf(key);
    const place = itemAt((await numberAt(tx, head)) + 1);
    const stored = await tx.get(place);
    tx.delete(place);
    return stored?.json() as Item | undefined;
  }

  #jobOf(key: string) {
    return this.jobs.job(key, { ...this.#retries, id: key });
  }

  /** `head` holds the number of the last item that is done, and `tail` that of the last one that was added. */
  #placesOf(key: string) {
    // The queue's permission and its export cover this prefix. The encoding keeps `a/0` out of the folder of `a`.
    const folder = `queues/${this.jobs.name}/ordered/${encodeURIComponent(key)}/`;
    return { head: `${folder}head`, tail: `${folder}tail`, itemAt: (number: number) => folder + number };
  }
}
