import { scrypt } from "node:crypto";
import { Worker } from "node:worker_threads";
import { planHash } from "./scrypt.js";

/**
 * The thread's program is text, because a node's files may be gone by its first login (C31). It lowers its priority only
 * on Linux, where that applies per thread (setpriority(2), BUGS), and a seccomp filter may forbid even that.
 */
const PROGRAM = `import { scryptSync } from "node:crypto";
import { constants, getPriority, setPriority } from "node:os";
import { parentPort, workerData } from "node:worker_threads";
const low = constants.priority.PRIORITY_BELOW_NORMAL;
try {
  if (workerData === "yielding" && process.platform === "linux" && getPriority() < low) setPriority(low);
} catch {}
parentPort.on("message", (args) => parentPort.postMessage(scryptSync(...args)));`;

/** Hashes passwords in a worker thread. Async `scrypt` would delay the log's fsyncs in libuv's thread pool (A7). */
export class Hasher {
  readonly #priority: "normal" | "yielding";
  #worker: Worker | null = null;
  #waiting: { resolve: (key: Uint8Array) => void; reject: (error: Error) => void } | null = null;

  /** A "yielding" worker runs at low priority, so it is slow on a busy machine. */
  constructor(priority: "normal" | "yielding") {
    this.#priority = priority;
  }

  /** Returns what `hashWith` does. Calls must not overlap. */
  hash(setting: string, password: Uint8Array): Promise<string> {
    return new Promise((resolve, reject) => {
      const { args, hashOf } = planHash(setting, password);
      const done = (key: Uint8Array): void => resolve(hashOf(key));
      const failed = (error: NodeJS.ErrnoException): void => {
        // Node.js starts no thread once the working directory is deleted, which leaves only the pool.
        if (error.code === "ENOENT") scrypt(...args, (cause, key) => (cause ? reject(cause) : done(key)));
        else reject(error);
      };
      this.#waiting = { resolve: done, reject: failed };
      this.#worker ??= this.#start();
      this.#worker.postMessage(args, []);
    });
  }

  close(): void {
    void this.#worker?.terminate();
  }

  #start(): Worker {
    const worker = new Worker(new URL(`data:text/javascript,${encodeURIComponent(PROGRAM)}`), {
      // The thread gets no options or variables, or it would load the modules that they name.
      execArgv: [],
      env: {},
      workerData: this.#priority,
    });
    let failure = new Error("the thread that hashes passwords has ended");
    worker.on("message", (key: Uint8Array) => this.#waiting?.resolve(key));
    worker.on("error", (error: Error) => (failure = error));
    worker.on("exit", () => {
      this.#worker = null;
      this.#waiting?.reject(failure);
    });
    worker.unref();
    return worker;
  }
}
