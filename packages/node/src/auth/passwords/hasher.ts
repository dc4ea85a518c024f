import { Worker } from "node:worker_threads";

/** Hashes one password at a time in a thread of its own. Node's `scrypt` would use the pool in which the log's syncs wait (A7). */
export class Hasher {
  readonly #priority: "normal" | "yielding";
  /** Started at the first password, and again after it has failed. */
  #worker: Worker | null = null;
  #waiting: { resolve: (hash: string) => void; reject: (error: unknown) => void } | null = null;

  /** A yielding thread gives way to the node's other work, and so is slow on a busy machine. */
  constructor(priority: "normal" | "yielding") {
    this.#priority = priority;
  }

  /** See `hashWith`. The next call must wait for this one. */
  hash(setting: string, password: Uint8Array): Promise<string> {
    return new Promise((resolve, reject) => {
      this.#waiting = { resolve, reject };
      this.#worker ??= this.#start();
      // A view would take the whole frame along.
      const own = Uint8Array.from(password);
      this.#worker.postMessage({ setting, password: own }, [own.buffer]);
    });
  }

  close(): void {
    void this.#worker?.terminate();
  }

  #start(): Worker {
    const worker = new Worker(new URL("./scrypt-worker.js", import.meta.url), {
      execArgv: [],
      workerData: this.#priority,
    });
    let failure: unknown = new Error("the thread that hashes passwords has ended");
    worker.on("message", (hash: string) => this.#waiting?.resolve(hash));
    worker.on("error", (error) => (failure = error));
    worker.on("exit", () => {
      this.#worker = null;
      this.#waiting?.reject(failure);
    });
    worker.unref();
    return worker;
  }
}
