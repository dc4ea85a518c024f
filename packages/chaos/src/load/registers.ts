// The bench's keys, and the check of what is read from them. Each key has one writer, which reads it back after each
// measured put. So a key's version must count its puts, and the check needs no history.
import { randomBytes } from "node:crypto";
import type { Client } from "@raftkv/client";

/** Values are cut from this many random bytes, so that they do not compress. */
const POOL_BYTES = 4 * 1024 * 1024;

/** The cluster has broken a guarantee. */
export class Violation extends Error {
  override readonly name = "Violation";
}

export interface Register {
  readonly key: string;
  readonly index: number;
  /** The number of puts that were sent. */
  sent: number;
  /** The highest version that was acknowledged or read. No read that begins later may see a lower one. */
  seen: number;
}

export class Registers {
  readonly all: readonly Register[];
  readonly #client: Client;
  readonly #options: { readonly lease: number | null; readonly valueBytes: number };
  readonly #pool: Buffer;
  #acknowledgedRevision = 0;

  constructor(
    client: Client,
    options: { prefix: string; count: number; lease: number | null; valueBytes: number },
  ) {
    const { count, prefix, valueBytes } = options;
    this.all = Array.from({ length: count }, (_, index) => ({
      key: prefix + index,
      index,
      sent: 0,
      seen: 0,
    }));
    this.#client = client;
    this.#options = options;
    this.#pool = randomBytes(POOL_BYTES + valueBytes);
  }

  async put(register: Register, timeoutMs: number): Promise<void> {
    const version = ++register.sent;
    const { lease } = this.#options;
    const { revision } = await this.#client.put(register.key, this.#valueOf(register, version), {
      ...(lease !== null && { lease }),
      timeoutMs,
    });
    register.seen = version;
    this.#acknowledgedRevision = Math.max(this.#acknowledgedRevision, revision);
  }

  /** @throws {Violation} the cluster has gone back. It has then lost the lease too, which looks like an expiry. */
  async requireRevision(timeoutMs: number): Promise<void> {
    const { revision } = await this.#client.getRange(
      { prefix: this.all[0]?.key ?? "" },
      { limit: 1, timeoutMs },
    );
    if (revision < this.#acknowledgedRevision)
      throw new Violation(
        `writes were lost: revision ${this.#acknowledgedRevision} went back to ${revision}`,
      );
  }

  /** @throws {Violation} the answer does not fit the puts. */
  async get(register: Register, timeoutMs: number): Promise<void> {
    const { key, seen } = register;
    const found = await this.#client.get(key, { timeoutMs });
    const version = found?.version ?? 0;
    if (version < seen) {
      // A key is rightly gone if its lease has expired, and this call fails then.
      const { lease } = this.#options;
      if (found === null && lease !== null) await this.#client.leaseStatus(lease, { timeoutMs });
      throw new Violation(
        `a write was lost or a read was stale: ${key} had version ${version} after put ${seen} was confirmed`,
      );
    }
    if (version > register.sent)
      throw new Violation(
        `a write was applied twice: ${key} had version ${version} after put ${register.sent}`,
      );
    if (found !== null && !this.#valueOf(register, version).equals(found.value))
      throw new Violation(`version ${version} of ${key} does not have the value of put ${version}`);
    register.seen = Math.max(register.seen, version);
  }

  #valueOf({ index }: Register, version: number): Buffer {
    // The multiplier is Knuth's, which scatters consecutive numbers.
    const from = (Math.imul(version * this.all.length + index, 0x9e3779b1) >>> 0) % (POOL_BYTES - 1);
    return this.#pool.subarray(from, from + this.#options.valueBytes);
  }
}
