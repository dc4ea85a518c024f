import { RaftKvError } from "@raftkv/protocol";
import { delay } from "@raftkv/base/timers";
import { del, put } from "../../model/operations.js";
import { encodeJson } from "../../model/schema.js";
import type { RunContext } from "./config.js";
import type { HeldJob } from "./held-job.js";

const BYTES_MAX = 1_024;
/** A handler may report in a tight loop, and each write costs the cluster a revision. */
const EVERY_MS = 250;

/** Stores the latest progress of one attempt. The key has the worker's lease, so a crash leaves nothing behind. */
export class Progress {
  readonly #epoch: RunContext;
  readonly #job: HeldJob;
  readonly #key: string;
  readonly #closing = new AbortController();
  #unsent: string | null = null;
  #sending: Promise<void> | null = null;

  constructor(epoch: RunContext, job: HeldJob) {
    this.#epoch = epoch;
    this.#job = job;
    this.#key = epoch.context.layout.progress + job.entry.version;
  }

  set(value: unknown): void {
    let json: string;
    try {
      json = encodeJson(value, null);
    } catch (error) {
      // A value that is only shown, such as 0 / 0 percent, must not make the job run again.
      return this.#epoch.report(error, null);
    }
    const bytes = Buffer.byteLength(json);
    if (bytes > BYTES_MAX)
      throw new RaftKvError("INVALID_VALUE", `the progress has ${bytes} bytes: allowed are ${BYTES_MAX}`);
    this.#unsent = json;
    this.#sending ??= this.#send();
  }

  async close(): Promise<void> {
    this.#unsent = null;
    this.#closing.abort();
    await this.#sending;
    // A key that cannot be deleted goes with the worker's lease.
    await this.#epoch.batcher.commit({ operation: del(this.#key) }).catch(() => {});
  }

  async #send(): Promise<void> {
    const { lease, report, signal } = this.#epoch;
    for (let json = this.#unsent; json !== null; json = this.#unsent) {
      this.#unsent = null;
      await this.#job.ifUnchanged(put(this.#key, json, { lease })).catch((error: unknown) => {
        if (!signal.aborted) report(error, null);
      });
      await delay(EVERY_MS, { signal: this.#closing.signal }).catch(() => {});
    }
    this.#sending = null;
  }
}
