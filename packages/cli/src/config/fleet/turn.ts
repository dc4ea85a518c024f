import { compare, del, put } from "@raftkv/client";
import type { Client, Election, KeyValue } from "@raftkv/client";
import type { Compare } from "@raftkv/client/internal";
import { isRefusal } from "../../export/naming.js";
import type { Wanted } from "../environments.js";
import { RETRY_MS, pause } from "../follow.js";
import { COPIES, markKey } from "./keys.js";
import { reportIn } from "./presence.js";
import { lastRevisionWith } from "./rollout.js";

/** The mark outlasts its copy by this long, which is twice the longest pause of Kubernetes between two restarts. */
const MARK_TTL_SECONDS = 600;

const unless = (code: string) => (error: unknown) => {
  if (!isRefusal(error) || error.code !== code) throw error;
  return null;
};

export interface Taker {
  readonly prefix: string;
  readonly lock: string;
  readonly proven: readonly string[];
  /** The copy's name, which is the value of its mark. */
  readonly name: string;
  readonly newest: () => Wanted;
  readonly say: (line: string) => void;
  /** Aborts when the copy has ended. */
  readonly ended: AbortSignal;
}

/**
 * A copy's turn to restart, which is a lock. An outage or a supervisor that kills the failing copy would pass that lock
 * on, and take down the next copy. So a key, the mark, says for longer that the settings of its revision are in doubt
 * (C26). The methods run one after the other in the background, so that no outage holds up the program.
 */
export class Turn {
  /** Whether there was a mark before this copy began. It may be its predecessor's, for which it would wait in vain. */
  isInherited = false;
  readonly #firstRevision: number;
  readonly #taker: Taker;
  readonly #mark: string;
  /** The lease of this copy's mark. Its id means nothing to a later client, which may belong to another cluster. */
  readonly #leases = new WeakMap<Client, number>();
  /** An election has the line of a lock of the same name, but does not warn of a long wait. */
  #election: Election | null = null;
  #steps: Promise<unknown> = Promise.resolve();
  #lastProblem: string | null = null;

  constructor(taker: Taker) {
    this.#taker = taker;
    this.#mark = markKey(taker.lock);
    this.#firstRevision = taker.newest().revision;
  }

  /** Waits for the turn, and returns the settings that were the newest when it began. Returns null if `signal` aborts. */
  take(signal: AbortSignal): Promise<Wanted | null> {
    return this.#next(async () => {
      for (; !signal.aborted; await pause(RETRY_MS, signal)) {
        const marked = await this.#takeOnce(signal).catch((error: unknown) => {
          if (!signal.aborted) this.#warn(error);
          return null;
        });
        if (marked !== null) return marked;
        // A write that has failed may still have set the mark.
        await this.#pass(null);
      }
      return null;
    });
  }

  /** Renews any mark, since the copy may replace the one that set it. A copy with the turn also sets its own again. */
  keep(hasTurn: boolean): Promise<void> {
    const keep = async (): Promise<void> => {
      const { client } = this.#taker.newest();
      const mark = await client.get(this.#mark);
      this.isInherited = mark !== null && mark.modRevision <= this.#firstRevision;
      if (hasTurn && (mark === null || mark.text() === this.#taker.name)) await this.#write(client, mark);
      else if (mark !== null) (await client.attachLease(mark.lease)).stop();
    };
    // A first start finds out here that it will never get a turn.
    const onError = (error: unknown): void => void (isDenied(error) && this.#warn(error));
    return this.#next(() => keep().catch(onError));
  }

  /** Clears this copy's mark, and any other that the `proven` settings have overtaken. It tries until that is done. */
  pass(proven: Wanted | null): void {
    void this.#next(() => this.#pass(proven));
  }

  /** Releases the lock, but leaves a mark that was not passed. */
  leave(): Promise<void> {
    return this.#next(() => this.#resign());
  }

  #next<T>(step: () => Promise<T>): Promise<T> {
    const next = this.#steps.then(step);
    this.#steps = next;
    return next;
  }

  async #takeOnce(signal: AbortSignal): Promise<Wanted | null> {
    const { lock, newest, say } = this.#taker;
    const wanted = newest();
    const { client } = wanted;
    this.#election = client.election(lock);
    const { key, token } = await this.#election.campaign("", { signal });
    for (let looks = 0; await this.#isInDoubt(client, signal); looks += 1) {
      if (looks === 0)
        say(`another copy has failed; waiting until it stays up, or the key ${this.#mark} is gone`);
      await pause(RETRY_MS, signal);
    }
    // The mark comes before the restart, because bad settings may kill this process along with the program.
    const revision = await this.#write(client, null, compare(key).createRevision.equals(token));
    this.#lastProblem = null;
    return revision === null ? null : wanted.at(revision);
  }

  /** A program may also crash after it has passed the turn on. */
  async #isInDoubt(client: Client, signal: AbortSignal): Promise<boolean> {
    const { lock, newest } = this.#taker;
    const { entries } = await client.getRange({ prefix: lock + COPIES }, { signal });
    const reports = entries.map((kv) => reportIn(kv.text()));
    const hasCrashed = reports.some((one) => one?.wasUp === true && one.digest === newest().digest);
    const mark = await client.get(this.#mark, { signal });
    if (mark !== null && (await this.#isUndone(mark))) await this.#delete(client, mark);
    return hasCrashed || mark !== null;
  }

  /** Checks whether a mark's copy is gone, and its settings have since given way to some with which this copy was up. */
  async #isUndone(mark: KeyValue<string>): Promise<boolean> {
    const { lock, newest, prefix, proven } = this.#taker;
    const { client, digest, revision } = newest();
    if (revision <= mark.modRevision || (await client.get(lock + COPIES + mark.text())) !== null)
      return false;
    const doubted = await newest().at(mark.modRevision).catch(unless("COMPACTED"));
    if (doubted === null || doubted.digest === digest) return false;
    const good = proven.filter((one) => one !== doubted.digest);
    return good.includes(digest) || (await lastRevisionWith(client, prefix, good, mark.modRevision)) !== null;
  }

  /** Sets the mark if it is still as `seen`. It has a lease, because that outlasts an outage and a time to live does not. */
  async #write(client: Client, seen: KeyValue<string> | null, ...fences: Compare[]): Promise<number | null> {
    const id = this.#leases.get(client);
    const renewed = id === undefined ? null : await client.attachLease(id).catch(unless("LEASE_NOT_FOUND"));
    const lease = renewed ?? (await client.lease({ ttlSeconds: MARK_TTL_SECONDS }));
    lease.stop();
    this.#leases.set(client, lease.id);
    const { revision, succeeded } = await client
      .txn()
      .if(this.#isAs(seen), ...fences)
      .then(put(this.#mark, this.#taker.name, { lease }))
      .commit();
    return succeeded ? revision : null;
  }

  async #pass(proven: Wanted | null): Promise<void> {
    for (const { ended } = this.#taker; !ended.aborted; await pause(RETRY_MS, ended)) {
      try {
        await this.#clear(proven);
        break;
      } catch (error) {
        if (!ended.aborted) this.#warn(error);
        if (isDenied(error) && !this.#leases.has(this.#taker.newest().client)) break;
      }
    }
    await this.#resign();
  }

  async #clear(proven: Wanted | null): Promise<void> {
    const wanted = this.#taker.newest();
    const { client } = wanted;
    // The lease goes first, so that a write which is still on its way fails.
    const id = this.#leases.get(client);
    if (id !== undefined) await client.revokeLease(id).catch(unless("LEASE_NOT_FOUND"));
    this.#leases.delete(client);
    const mark = await client.get(this.#mark);
    if (mark === null) return;
    const isOvertaken = async ({ digest, revision }: Wanted): Promise<boolean> =>
      mark.modRevision <= revision ||
      (await wanted.at(mark.modRevision).catch(unless("COMPACTED")))?.digest === digest;
    const isOver =
      mark.text() === this.#taker.name || (await (proven ? isOvertaken(proven) : this.#isUndone(mark)));
    if (isOver) await this.#delete(client, mark);
  }

  async #delete(client: Client, mark: KeyValue<string>): Promise<void> {
    await client.txn().if(this.#isAs(mark)).then(del(this.#mark)).commit();
  }

  #isAs(seen: KeyValue<string> | null): Compare {
    return compare(this.#mark).modRevision.equals(seen?.modRevision ?? 0);
  }

  /** A lock that cannot be released expires. */
  async #resign(): Promise<void> {
    await this.#election?.resign().catch(() => undefined);
    this.#election = null;
  }

  #warn(error: unknown): void {
    const { lock, say } = this.#taker;
    const problem = isDenied(error)
      ? `the user needs readwrite on the prefix ${lock}/`
      : (error as Error).message;
    if (problem !== this.#lastProblem)
      say(`warning: no new settings apply until the lock can be taken: ${problem}`);
    this.#lastProblem = problem;
  }
}

function isDenied(error: unknown): boolean {
  return isRefusal(error) && error.code === "PERMISSION_DENIED";
}
