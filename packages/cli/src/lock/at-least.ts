import { setTimeout as sleep } from "node:timers/promises";
import { del, put } from "@raftkv/client";
import type { Client, Lock } from "@raftkv/client";
import { willPass } from "@raftkv/client/internal";

/** The reservation is made just before the job starts, and must not end before the job's time does. */
const START_MS = 500;
const POLL_MS = 250;
/** These keys lie between the lock's name and an entry's id. The first has the entry's lease, and the second expires. */
const RESERVED = "/raftkv-reserved/";
const DEADLINE = "/raftkv-deadline/";

/** Removes the reservations whose deadline has passed, and returns whether there were any reservations. */
export async function removeOverdue(client: Client, name: string, signal: AbortSignal): Promise<boolean> {
  const { entries } = await client.getRange({ prefix: name + RESERVED }, { signal });
  for (const { key } of entries) {
    const id = key.slice((name + RESERVED).length);
    const removal = client.txn().then(del(`${name}/${id}`), del(key));
    if (!(await client.timeToLive(name + DEADLINE + id, { signal }))?.remainingMs)
      await removal.commit({ signal });
  }
  return entries.length > 0;
}

/** A waiter looks until `signal` aborts, and slowly while it sees no reservation, since one may yet get ahead of it. */
export async function keepRemovingOverdue(client: Client, name: string, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const isReserved = await removeOverdue(client, name, signal).catch(
      (error: unknown) => willPass(error) || null,
    );
    if (isReserved === null) return;
    await sleep((isReserved ? 4 : 20) * POLL_MS, null, { ref: false });
  }
}

/**
 * Keeps a lock taken for a time, whatever becomes of this process. It is a second entry in the lock's line (C22), on a
 * lease that nobody renews, so every release respects it. A change of leader renews a lease (F5) but not a key's time
 * to live (F9), so such a key keeps the deadline, and the next `raftkv lock` enforces it.
 */
export class Reservation {
  readonly #client: Client;
  readonly #lock: Lock;
  readonly #lease: number;
  readonly #revision: number;
  readonly #endMs: number;

  private constructor(client: Client, lock: Lock, entry: { lease: number; revision: number; endMs: number }) {
    this.#client = client;
    this.#lock = lock;
    this.#lease = entry.lease;
    this.#revision = entry.revision;
    this.#endMs = entry.endMs;
  }

  static async make(client: Client, lock: Lock, durationMs: number): Promise<Reservation> {
    const ttlSeconds = (durationMs + START_MS) / 1000;
    const lease = await client.lease({ ttlSeconds });
    lease.stop();
    const id = lease.id.toString(16).padStart(lock.key.length - lock.name.length - 1, "0");
    const entry = put(`${lock.name}/${id}`, "", { lease });
    const reserved = put(lock.name + RESERVED + id, "", { lease });
    const txn = client.txn().then(entry, reserved, put(lock.name + DEADLINE + id, "", { ttlSeconds }));
    try {
      const { revision } = await txn.commit().catch((error: unknown) => {
        if (willPass(error)) throw error;
        // An old cluster or a tight quota refuses the deadline, and the lease alone then measures the time.
        return client.txn().then(entry).commit();
      });
      lock.signal.throwIfAborted();
      return new Reservation(client, lock, {
        lease: lease.id,
        revision,
        endMs: performance.now() + durationMs,
      });
    } catch (error) {
      // The job does not start here, so another machine must be able to run it. Otherwise the lease expires.
      await client.revokeLease(lease.id).catch(() => undefined);
      throw error;
    }
  }

  /**
   * Resolves once the lock may be released. A client that joined the line ahead of the reservation would get the lock
   * too early, so the holder stays for as long as there is one.
   */
  async handOver(onWait: () => void): Promise<void> {
    for (let looks = 1; performance.now() < this.#endMs; looks += 1) {
      if (this.#lock.signal.aborted || (await this.#isNext())) return;
      // A client with --no-wait is in the line only for a moment, which is not worth a message.
      if (looks === 4) onWait();
      await sleep(Math.min(looks * POLL_MS, 20 * POLL_MS, this.#endMs - performance.now()));
    }
    // A change of leader renews the lease (F5). If it cannot be revoked, it still expires.
    await this.#client.revokeLease(this.#lease).catch(() => undefined);
  }

  async #isNext(): Promise<boolean> {
    const { name, token } = this.#lock;
    if (this.#revision === token + 1) return true;
    const between = { minCreateRevision: token + 1, maxCreateRevision: this.#revision - 1, keysOnly: true };
    // In an outage the holder stays, and asks again.
    const page = await this.#client.getRange({ prefix: `${name}/` }, between).catch(() => null);
    const isEntry = ({ key, lease }: { key: string; lease: number }): boolean =>
      lease !== 0 && /^-?[\da-f]+$/.test(key.slice(name.length + 1));
    return page !== null && !page.entries.some(isEntry);
  }
}
