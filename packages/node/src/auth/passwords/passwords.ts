import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import type { Secret, User, UsersView } from "@raftkv/fsm";
import { delay, performance } from "@raftkv/base/timers";
import type { RequestRefusal } from "../../base/refusals.js";
import { STOPPING, unavailable } from "../../base/refusals.js";
import { LoginQueue } from "./login-queue.js";
import type { Queued } from "./login-queue.js";
import { Hasher } from "./hasher.js";
import {
  isEmptyPassword,
  isLegacyHash,
  newSecret,
  newSetting,
  settingForDifference,
  workOf,
} from "./scrypt.js";

/** A wrong password pauses the queue for this multiple of its hashing time, so guessing cannot fill a core. */
const PAUSE_FACTOR = 3;
/** The cap on that pause. The pause delays correct passwords too, so a slow hash must not make it very long. */
const PAUSE_MS_MAX = 300;
/** Hashing drops to low priority after this many wrong passwords in a row, each within `GUESSING_MS` of the last. */
const GUESSES_MIN = 5;
const GUESSING_MS = 1_000;
const SWEEP_MS = 250;

const TOO_MANY: RequestRefusal = {
  code: "OVERLOADED",
  message: "too many logins are waiting for a password check",
  retryAfterMs: 1_000,
};

export interface PasswordsOptions {
  readonly cost: number;
  readonly waitingMax: number;
  readonly hasher?: Pick<Hasher, "hash" | "close">;
}

export interface PasswordRequest extends Queued {
  /** An object that is the same for all logins on one connection. */
  readonly connection?: object;
  readonly isWanted: () => boolean;
}

export interface Attempt {
  readonly password: Uint8Array;
  /** The password with invalid UTF-8 replaced by U+FFFD, as 0.2.0 hashed it for etcd's API. Null if identical. */
  readonly legacyForm: Uint8Array | null;
}

interface Job extends PasswordRequest {
  readonly run: () => Promise<void>;
  readonly refuse: (refusal: RequestRefusal) => void;
}

/**
 * Checks and hashes passwords one at a time, in a fair order (A7). A login is "suspect" if its connection has sent a
 * wrong password before, or already has a login in the queue.
 */
export class Passwords {
  readonly #cost: number;
  readonly #hasher: Pick<Hasher, "hash" | "close">;
  /** A low-priority hasher. It needs its own worker, since a thread cannot raise its priority after lowering it. */
  readonly #lowPriorityHasher: Pick<Hasher, "hash" | "close">;
  readonly #queue: LoginQueue<Job>;
  /**
   * Caches a keyed digest of each verified password, so that hundreds of clients of one user cost a single scrypt. A
   * login must still wait in the queue before the cache is checked. Otherwise an attacker could test guesses against
   * the cache at full speed.
   */
  readonly #verifiedDigests = new WeakMap<Secret, Buffer>();
  readonly #hadWrongPassword = new WeakSet<object>();
  /** The connections that have a non-suspect login in the queue. Their further logins are queued as suspect. */
  readonly #hasUnsuspectedLogin = new WeakSet<object>();
  readonly #digestKey = randomBytes(32);
  /** Caches the result of `#costliestHash` until the users change. */
  readonly #costliestHashCache = new WeakMap<
    UsersView,
    { readonly changes: number; readonly hash: string }
  >();
  #isRunning = false;
  #closed = false;
  /** Whether the current job has computed a hash. Only then does it use up its turn in the queue. */
  #hasHashed = false;
  /** The pause that follows the current job. */
  #pauseMs = 0;
  #sweepAtMs = 0;
  #lastWrongMs = -Infinity;
  #wrongInARow = 0;

  constructor({ cost, waitingMax, hasher }: PasswordsOptions) {
    this.#cost = cost;
    this.#hasher = hasher ?? new Hasher("normal");
    this.#lowPriorityHasher = hasher ?? new Hasher("yielding");
    this.#queue = new LoginQueue(waitingMax);
  }

  /** Resolves with null if the name or password is wrong. `users` is called when the login leaves the queue. */
  async check(
    request: PasswordRequest,
    attempt: Attempt,
    users: () => Promise<UsersView>,
  ): Promise<User | null | RequestRefusal> {
    const { connection = request, name } = request;
    const isSuspect = this.#hadWrongPassword.has(connection) || this.#hasUnsuspectedLogin.has(connection);
    if (!isSuspect) this.#hasUnsuspectedLogin.add(connection);
    const outcome = await this.#enqueue({ ...request, isSuspect }, async () =>
      this.#check(name, attempt, await users()),
    );
    if (!isSuspect) this.#hasUnsuspectedLogin.delete(connection);
    if (outcome === null) this.#hadWrongPassword.add(connection);
    return outcome;
  }

  secretOf(request: PasswordRequest, password: Uint8Array): Promise<Secret | RequestRefusal> {
    return this.#enqueue(request, async () => newSecret(await this.#hash(newSetting(this.#cost), password)));
  }

  /** Periodically refuses the queued jobs whose clients no longer wait for them. */
  tick(nowMs: number): void {
    if (!this.#isRunning || nowMs < this.#sweepAtMs) return;
    this.#sweepAtMs = nowMs + SWEEP_MS;
    for (const job of this.#queue.remove(({ isWanted }) => !isWanted())) job.refuse(TOO_MANY);
  }

  close(): void {
    this.#closed = true;
    for (const job of this.#queue.remove(() => true)) job.refuse(STOPPING);
    this.#hasher.close();
    this.#lowPriorityHasher.close();
  }

  async #check(name: string, attempt: Attempt, users: UsersView): Promise<User | null> {
    const user = users.named(name);
    // The hash is null for an unknown user, and for one without a password.
    const storedHash = user === null || user.secret.hash.length === 0 ? null : textOf(user.secret);
    // While authentication is off, any client can list the users, so timing need not hide which ones exist.
    if (storedHash === null && !users.enabled) return null;
    const forms = formsOf(attempt);
    // The legacy form of a password may match only a hash that 0.2.0 created.
    const mayMatch = (form: Uint8Array): boolean =>
      storedHash !== null && (form === attempt.password || isLegacyHash(storedHash));

    const verifiedDigest = user === null ? undefined : this.#verifiedDigests.get(user.secret);
    const wasVerified = (form: Uint8Array): boolean => verifiedDigest?.equals(this.#digestOf(form)) === true;
    if (forms.some((form) => wasVerified(form) && mayMatch(form))) return user;

    const beganMs = performance.now();
    const costliestHash = this.#costliestHash(users);
    for (const form of forms) {
      const hash = await this.#hash(storedHash ?? costliestHash, form);
      if (user !== null && mayMatch(form) && isSame(Buffer.from(hash), user.secret.hash)) {
        this.#verifiedDigests.set(user.secret, this.#digestOf(form));
        return user;
      }
      // Pad a cheaper hash with extra work, so that every failure takes as long as the costliest hash.
      const difference = settingForDifference(costliestHash, hash);
      if (difference !== null) await this.#hash(difference, form);
    }
    this.#noteWrongPassword(beganMs);
    return null;
  }

  /** Returns the digest to cache. Passwords that differ only in trailing zero bytes get different digests. */
  #digestOf(password: Uint8Array): Buffer {
    return createHmac("sha256", this.#digestKey).update(password).digest();
  }

  #noteWrongPassword(beganMs: number): void {
    const nowMs = performance.now();
    this.#pauseMs = Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * (nowMs - beganMs));
    this.#wrongInARow = beganMs - this.#lastWrongMs < GUESSING_MS ? this.#wrongInARow + 1 : 1;
    this.#lastWrongMs = nowMs;
  }

  /**
   * Returns the stored hash that takes longest to compute. `#check` makes every failed login take as long as this hash,
   * so that the response time does not reveal whether the user exists (A7).
   */
  #costliestHash(users: UsersView): string {
    const cacheEntry = this.#costliestHashCache.get(users);
    if (cacheEntry !== undefined && cacheEntry.changes === users.changes) return cacheEntry.hash;
    let costliest = { hash: newSetting(this.#cost), work: 0 };
    for (const { secret } of users.all()) {
      const hash = textOf(secret);
      const work = hash === "" ? 0 : workOf(hash);
      if (work > costliest.work) costliest = { hash, work };
    }
    this.#costliestHashCache.set(users, { changes: users.changes, hash: costliest.hash });
    return costliest.hash;
  }

  /** `setting` holds scrypt's parameters and the salt. A stored hash begins with those, so it can serve as one. */
  #hash(setting: string, password: Uint8Array): Promise<string> {
    if (this.#closed) throw new Error(STOPPING.message);
    this.#hasHashed = true;
    const isGuessing =
      this.#wrongInARow >= GUESSES_MIN && performance.now() - this.#lastWrongMs < GUESSING_MS;
    return (isGuessing ? this.#lowPriorityHasher : this.#hasher).hash(setting, password);
  }

  /** A full queue evicts a job, possibly this one. */
  #enqueue<Result>(request: PasswordRequest, work: () => Promise<Result>): Promise<Result | RequestRefusal> {
    if (this.#closed) return Promise.resolve(STOPPING);
    return new Promise((resolve) => {
      const failed = (error: Error): void =>
        resolve(unavailable(`the password was not checked: ${error.message}`));
      const run = (): Promise<void> => work().then(resolve, failed);
      const evictedJob = this.#queue.add({ ...request, run, refuse: resolve });
      evictedJob?.refuse(TOO_MANY);
      if (!this.#isRunning) void this.#run();
    });
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    for (let job = this.#queue.take(); job !== null; job = this.#queue.take()) {
      this.#hasHashed = false;
      this.#pauseMs = 0;
      if (job.isWanted()) await job.run();
      else job.refuse(TOO_MANY);
      if (this.#pauseMs > 0) await delay(this.#pauseMs);
      if (this.#hasHashed) this.#queue.passTurn(job);
    }
    this.#isRunning = false;
  }
}

/** An empty password must never match. It is filtered out here, because version 0.2.0 may have stored its hash. */
function formsOf({ password, legacyForm }: Attempt): Uint8Array[] {
  const forms = legacyForm === null ? [password] : [password, legacyForm];
  return forms.filter((form) => !isEmptyPassword(form));
}

function textOf({ hash }: Secret): string {
  return Buffer.from(hash).toString();
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && timingSafeEqual(a, b);
}
