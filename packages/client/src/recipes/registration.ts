import type { RaftKvError } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/base/timers";
import { toBytes } from "../base/bytes.js";
import type { Bytes } from "../base/bytes.js";
import { invalid } from "../base/invalid.js";
import { limitMetUnder, reportLimitsUnder } from "../base/met-limits.js";
import { OutageWarning } from "../base/outage-warning.js";
import { whenAborted } from "../base/when-aborted.js";
import type { Lease } from "../model/lease.js";
import { compare, put } from "../model/operations.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import {
  REQUEST_NAMES,
  REQUEST_OPTIONS,
  toCallback,
  toMilliseconds,
  toSignal,
  toTtlMs,
} from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { closedError } from "../requests/outcome.js";
import { waitWithin } from "../requests/wait-within.js";
import { checkHealth } from "./health-checks.js";
import type { Health } from "./health-checks.js";
import { LEAVE_MS, TTL_SECONDS, endLease, isLeaseGone, liveLease } from "./leased-keys.js";
import type { RecipeClient } from "./recipe-client.js";
import { keyAfter } from "./line-scanner.js";
import { pause, willPass } from "../base/passing.js";
import { INNER } from "../watch/open-watch.js";

/** The options of `client.register`. `timeoutMs` and `signal` limit only the wait of that call. */
export interface RegisterOptions extends RequestOptions {
  /** How long the key outlasts a process that has died or frozen. Defaults to 10 seconds. */
  readonly ttlSeconds?: number | undefined;
  /**
   * Called every third of the TTL, and every second while it fails. The key is withdrawn while the check fails. Five
   * errors or late answers in a row cause the process warning `RAFTKV_UNHEALTHY`.
   */
  readonly health?: Health | undefined;
}

/** The client that a registration uses, and the way to a cluster that has replaced that client's. */
export interface Registrar {
  readonly client: RecipeClient;
  /** Returns null while the cluster has not been replaced. */
  readonly successor: () => Registrar | null;
}

/** A `register` or `update` call that waits for the cluster to have its value. */
interface Caller {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

const REGISTER_OPTIONS = new OptionNames<RegisterOptions>({
  ...REQUEST_NAMES,
  ttlSeconds: true,
  health: true,
});
/** A timer cannot wait for a third of the longest TTL. */
const HEALTH_INTERVAL_MS_MAX = 3_600_000;

// One loop compares the key with what it should be, repairs it, and sleeps until the key, the lease, the value or the
// health changes. The key is only ever removed by revoking the lease, which leaves another instance's key alone (C24).
/**
 * A key that stays present while this process lives and is healthy, from `client.register`. The client writes the key
 * again if it was lost.
 */
export class Registration {
  readonly #key: Uint8Array;
  readonly #ttlSeconds: number;
  readonly #stop = new AbortController();
  readonly #outageWarning: OutageWarning;
  #registrar: Registrar;
  #value: Uint8Array;
  /** The latest value that the cluster has accepted. It comes back into force if a later one is refused. */
  #acceptedValue: Uint8Array;
  /** It is null until the first check has answered. */
  #isHealthy: boolean | null;
  #lease: Lease | null = null;
  /**
   * This instance takes the key from any lease below this id (C24). It is infinite until the instance has had the key,
   * and then the id of that first lease. Ids rise, so a lower one belongs to an older instance.
   */
  #takesBelow = Infinity;
  /** Whose lease the key had when it was last seen. */
  #owner: "this" | "another" | "nobody" = "nobody";
  /** Ends the loop's sleep. */
  #wake = new AbortController();
  #callers: Caller[] = [];
  #lastFailure: RaftKvError | null = null;
  #loop: Promise<void> = Promise.resolve();

  private constructor(registrar: Registrar, key: Bytes, value: Bytes, options: RegisterOptions) {
    this.#registrar = registrar;
    this.#outageWarning = new OutageWarning(registrar.client, "a registration");
    this.#key = Buffer.from(toBytes("key", key));
    this.#value = this.#acceptedValue = Buffer.from(toBytes("value", value));
    this.#ttlSeconds = options.ttlSeconds ?? TTL_SECONDS;
    this.#isHealthy = toCallback("health", options.health) === null ? true : null;
  }

  /** @internal Use `client.register`. @param closed aborts when the client is closed. */
  static async open(
    registrar: Registrar,
    closed: AbortSignal,
    { key, value }: { readonly key: Bytes; readonly value: Bytes },
    options: RegisterOptions,
  ): Promise<Registration> {
    REGISTER_OPTIONS.check("register", options);
    const registration = new Registration(registrar, key, value, options);
    const intervalMs = Math.min(toTtlMs(registration.#ttlSeconds) / 3, HEALTH_INTERVAL_MS_MAX);
    // A bad option must be refused before anything is written.
    toMilliseconds("timeoutMs", options.timeoutMs, 0);
    toSignal(options.signal)?.throwIfAborted();
    if (closed.aborted) throw closedError();
    const stop = registration.#stop.signal;
    reportLimitsUnder(stop);
    const forgetClient = whenAborted(closed, () => registration.#end());
    const isPresent = registration.#nextPass();
    registration.#loop = registration.#keepPresent().finally(forgetClient);
    const onResult = (isHealthy: boolean): void => registration.#noteHealth(isHealthy);
    const onErrors = (why: string): void =>
      registration.#warn("RAFTKV_UNHEALTHY", `is withheld, because its health function ${why}`);
    if (options.health) void checkHealth(options.health, { intervalMs, stop, onErrors, onResult });
    try {
      await waitWithin(isPresent, options, (ms) => {
        const failure = registration.#lastFailure ?? limitMetUnder(stop);
        const why = failure === null ? "" : `: ${failure.message}`;
        return `the key was not registered within ${ms} ms${why}`;
      });
      return registration;
    } catch (error) {
      await registration.close({ timeoutMs: LEAVE_MS });
      throw error;
    }
  }

  /**
   * Whether the cluster has this instance's key, as far as this process can know. It is false in a long outage,
   * although the key usually survives that.
   */
  get registered(): boolean {
    return this.#owner === "this" && (this.#lease?.remainingMs ?? 0) > 0;
  }

  /**
   * Changes the value, and resolves once it is stored. It waits through an outage. While the key is withdrawn or
   * belongs to another instance, the value is only kept for later.
   * @throws {RaftKvError} CLOSED, and the errors of `put` that a retry cannot fix. The earlier value then stays.
   */
  async update(value: Bytes): Promise<void> {
    if (this.#stop.signal.aborted) throw closedError();
    this.#value = Buffer.from(toBytes("value", value));
    this.#wake.abort();
    return this.#nextPass();
  }

  /**
   * Withdraws the key for good, unless another instance has taken it over. A failure must not break a program's
   * shutdown, so it only causes the process warning `RAFTKV_NOT_WITHDRAWN`. The key then stays until its TTL runs out,
   * as it does if you only close the client.
   */
  async close(options: RequestOptions = NO_OPTIONS): Promise<void> {
    REQUEST_OPTIONS.check("close", options);
    this.#end();
    await this.#loop;
    await this.#withdraw(options).catch(({ message }: Error) => {
      this.#warn("RAFTKV_NOT_WITHDRAWN", `may stay until its time to live has passed: ${message}`);
      // The warning is printed before a caller can end the process.
      return nextTurn();
    });
  }

  /** Withdraws the key at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #end(): void {
    this.#stop.abort(closedError());
    this.#wake.abort();
  }

  #noteHealth(isHealthy: boolean): void {
    if (isHealthy !== this.#isHealthy) this.#wake.abort();
    this.#isHealthy = isHealthy;
  }

  /** Resolves once a pass of the loop that has begun after this call has succeeded. */
  #nextPass(): Promise<void> {
    return new Promise((resolve, reject) => this.#callers.push({ resolve, reject }));
  }

  async #keepPresent(): Promise<void> {
    const stop = this.#stop.signal;
    for (let tries = 0; !stop.aborted;) {
      const wake = (this.#wake = new AbortController());
      const value = this.#value;
      let callerCount = this.#callers.length;
      try {
        const isKnown = this.#isHealthy !== null;
        const revision =
          this.#isHealthy === true ? await this.#mend(value) : await this.#withdraw({ signal: stop });
        if (revision === null && isKnown && callerCount > 0) await this.#tryOut(value);
        this.#outageWarning.passed();
        this.#lastFailure = null;
        tries = 0;
        if (isKnown) for (const { resolve } of this.#callers.splice(0, callerCount)) resolve();
        callerCount = 0;
        await this.#sleep(wake, revision);
      } catch (error) {
        if (stop.aborted) break;
        this.#noteFailure(error as RaftKvError, value, callerCount);
        // The pause fails only at the abort, which ends the loop.
        await pause(tries++, stop, error as RaftKvError).catch(() => {});
      }
    }
    for (const { reject } of this.#callers.splice(0)) reject(closedError());
  }

  /** Makes the key this instance's, unless a younger one has it. Returns the revision at which that was so. */
  async #mend(value: Uint8Array): Promise<number> {
    const { client } = this.#registrar;
    const key = this.#key;
    const signal = this.#stop.signal;
    const lease = await liveLease(client, this.#lease, { ttlSeconds: this.#ttlSeconds, signal });
    if (lease !== this.#lease && this.#owner === "this") this.#owner = "nobody";
    this.#lease = lease;
    for (;;) {
      const { entries, revision } = await client.getRange({ start: key, end: keyAfter(key) }, { signal });
      const [kv] = entries;
      this.#refuseDurable(kv);
      if (kv !== undefined && kv.lease !== 0 && kv.lease !== lease.id && kv.lease >= this.#takesBelow) {
        this.#giveWay();
        return revision;
      }
      this.#owner = kv?.lease === lease.id ? "this" : "nobody";
      const isRight = kv?.lease === lease.id && Buffer.compare(kv.value, value) === 0;
      const write = client.txn().if(compare(key).modRevision.equals(kv?.modRevision ?? 0));
      const outcome = isRight ? null : await write.then(put(key, value, { lease })).commit({ signal });
      if (outcome?.succeeded === false) continue;
      if (kv?.lease === 0)
        this.#warn(
          "RAFTKV_KEY_REPLACED",
          `was no registration; revision ${kv.modRevision} has its earlier value`,
        );
      this.#owner = "this";
      this.#takesBelow = Math.min(this.#takesBelow, lease.id);
      this.#acceptedValue = value;
      return outcome?.revision ?? revision;
    }
  }

  /** Writes nothing, but tells a caller now if the value is too large or the key forbidden (A3). */
  async #tryOut(value: Uint8Array): Promise<void> {
    const never = this.#registrar.client.txn().if(compare(this.#key).version.lessThan(0));
    await never.then(put(this.#key, value)).commit({ signal: this.#stop.signal });
    this.#refuseDurable(await this.#registrar.client.get(this.#key, { signal: this.#stop.signal }));
    this.#acceptedValue = value;
  }

  /** The key would be deleted with the lease. Once it has been this instance's, a put on it is only a disturbance. */
  #refuseDurable(kv: { readonly lease: number } | null | undefined): void {
    if (kv?.lease === 0 && this.#takesBelow === Infinity)
      throw invalid(
        "the key holds a value without a lease, which a registration would destroy: delete it first",
      );
  }

  #warn(code: string, news: string): void {
    process.emitWarning(`the key ${JSON.stringify(Buffer.from(this.#key).toString())} ${news}`, { code });
  }

  #giveWay(): void {
    if (this.#owner === "another") return;
    this.#owner = "another";
    this.#warn(
      "RAFTKV_KEY_TAKEN_OVER",
      "belongs to another instance now, so this one waits until that is gone",
    );
  }

  async #withdraw(options: RequestOptions): Promise<null> {
    if (this.#lease !== null) await endLease(this.#lease, options);
    this.#lease = null;
    return null;
  }

  /** Sleeps until `wake` aborts, the lease is lost, or the key changes after `revision`, if there is one. */
  async #sleep(wake: AbortController, revision: number | null): Promise<void> {
    const { signal } = wake;
    const lost = this.#lease?.signal;
    if (signal.aborted || lost?.aborted === true) return;
    const forgetLease = lost && whenAborted(lost, () => wake.abort());
    try {
      if (revision === null) return await new Promise((resolve) => whenAborted(signal, resolve));
      const options = { fromRevision: revision + 1, signal, ...INNER };
      for await (const _ of this.#registrar.client.watch(this.#key, options)) break;
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      forgetLease?.();
    }
  }

  /** Passes a refusal to the waiting callers. If none waits, the loop retries, since an operator may lift it. */
  #noteFailure(error: RaftKvError, value: Uint8Array, callerCount: number): void {
    this.#lastFailure = error;
    this.#outageWarning.failed(error);
    if (isLeaseGone(error)) this.#lease?.stop();
    const successor = this.#registrar.successor();
    if (successor !== null) {
      // Lease ids mean nothing in the new cluster. The key's last owner claims it there, and the others keep waiting.
      this.#lease?.stop();
      this.#lease = null;
      this.#takesBelow = this.#owner === "another" ? 0 : Infinity;
      this.#registrar = successor;
    } else if (error.code === "TOO_LARGE" || (!willPass(error, "stale") && callerCount > 0)) {
      if (this.#value === value) this.#value = this.#acceptedValue;
      for (const { reject } of this.#callers.splice(0, callerCount)) reject(error);
    }
  }
}
