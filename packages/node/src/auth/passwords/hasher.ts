import { Worker } from "node:worker_threads";

/** Hashes passwords in a worker thread. Async `scrypt` would delay the log's fsyncs in libuv's thread pool (A7). */
export class Hasher {
  readonly #priority: "normal" | "yielding";
  #worker: Worker | null = null;
  #waiting: { resolve: (hash: string) => void; reject: (error: unknown) => void } | null = null;

  /** A "yielding" worker runs at low priority, so it is slow on a busy machine. */
  constructor(priority: "normal" | "yielding") {
    this.#priority = priority;
  }

  /** Runs `hashWith` in the worker. Calls must not overlap. */
  hash(setting: string, password: Uint8Array): Promise<string> {
    return new Promise((resolve, reject) => {
      this.#waiting = { resolve, reject };
      this.#worker ??= this.#start();
      // Copy the password, because posting a view would clone the whole underlying buffer.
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
