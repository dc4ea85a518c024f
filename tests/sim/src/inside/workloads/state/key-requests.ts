import { compare, del, get, increment, put, touch, txn } from "@raftkv/client";
import type { Operation, PutFields, Range, Selection, Txn } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import type { Compare } from "@raftkv/protocol";

export const PREFIX = "history/";
export const TTL_SECONDS_MAX = 2;
/** This stream's chunks lie between two groups of keys, where a read that skips streams has to step over them. */
export const STREAM = `${PREFIX}a~stream`;
const GROUPS = ["a", "b", "c"];
const KEYS_OF_GROUP = 12;

type Lifetime = Pick<PutFields, "keepTtl" | "lease" | "ttlSeconds">;

/** Describes a put as the log must have it. The client's own builder would hide an option that the client drops. */
export function loggedPut(key: string, value: string | null, { keepTtl, lease = 0, ttlSeconds }: Lifetime) {
  const extra = { ttlMs: (ttlSeconds ?? 0) * 1000, keepValue: value === null, keepLease: keepTtl === true };
  const isPlain = ttlSeconds === undefined && keepTtl !== true;
  return {
    kind: "put",
    key: Buffer.from(key),
    value: Buffer.from(value ?? ""),
    lease,
    ...(!isPlain && { extra }),
  };
}

/** Draws random requests on a few keys. */
export class KeyRequests {
  /** The leases that were granted lately. Some of them have ended. */
  readonly leases: number[] = [];
  readonly #random: Random;
  readonly #revision: () => number;
  #values = 0;

  constructor(random: Random, revision: () => number) {
    this.#random = random;
    this.#revision = revision;
  }

  key(group = this.#random.pick(GROUPS)): string {
    return keyOf(group, this.#random.below(KEYS_OF_GROUP));
  }

  /** Returns all keys of one group. */
  keys(): string[] {
    return keysOf(this.#random.pick(GROUPS));
  }

  range(group?: string): Range<string> {
    const random = this.#random;
    if (random.chance(0.5))
      return {
        prefix:
          group === undefined && random.chance(0.5) ? PREFIX : keyOf(group ?? random.pick(GROUPS), null),
      };
    const [start, end] = [this.key(group), this.key(group)].sort() as [string, string];
    if (random.chance(0.6)) return { start, end: `${end}~` };
    const bounds = random.pick([{ start }, { end }, { start, end: `${end}~` }]);
    return { prefix: group === undefined ? PREFIX : keyOf(group, null), ...bounds };
  }

  /** Most values are numbers, so that most increments succeed. */
  value(): string {
    return this.#random.chance(0.9)
      ? String(this.number())
      : `${this.number()}.`.repeat(this.#random.below(40));
  }

  /** Returns a number that no other request has. */
  number(): number {
    return (this.#values += 1);
  }

  ttlSeconds(): number {
    return this.#random.pick([0.001, 0.05, 0.3, 0.3, 1, TTL_SECONDS_MAX]);
  }

  /** Returns a revision that is usually recent, and sometimes very old or in the future. */
  revision(): number {
    return Math.max(1, this.#revision() + 2 - Math.floor(this.#random.magnitude(1, 128)));
  }

  putFields(): PutFields {
    return { previous: this.#random.chance(0.5), ...this.lifetime() };
  }

  lifetime(): Lifetime {
    const random = this.#random;
    if (random.chance(0.3)) return { ttlSeconds: this.ttlSeconds() };
    if (random.chance(0.15)) return { keepTtl: true };
    return this.leases.length > 0 && random.chance(0.3) ? { lease: random.pick(this.leases) } : {};
  }

  incrementFields(): { by: number; ttlSeconds?: number } {
    return {
      by: this.#random.between(-3, 3),
      ...(this.#random.chance(0.5) ? { ttlSeconds: this.ttlSeconds() } : {}),
    };
  }

  selection(): Selection {
    const random = this.#random;
    const bound = random.pick(["minModRevision", "maxModRevision", "minCreateRevision", "maxCreateRevision"]);
    return {
      limit: random.pick([0, 0, 1, 3]),
      order: random.pick(["ascending", "descending"] as const),
      keysOnly: random.chance(0.2),
      ...(random.chance(0.3) ? { [bound]: this.revision() } : {}),
    };
  }

  /** A transaction may not write a key twice, so it deletes only in one group and puts each other key at most once. */
  txn(begun: Txn<string>, mayWrite: boolean): Txn<string> {
    const random = this.#random;
    const [deleted, ...others] = random.shuffled(GROUPS) as [string, ...string[]];
    const free = random.shuffled(others.flatMap(keysOf));
    const hasRanges = random.chance(0.7);
    const keys = (group?: string): string | Range<string> =>
      hasRanges && random.chance(0.6) ? this.range(group) : this.key(group);
    const operation = (depth: number): Operation<string> | Txn<string> => {
      const kind = random.pick(
        mayWrite ? ["get", "put", "put", "increment", "delete", "txn"] : ["get", "get", "txn"],
      );
      if (kind === "txn" && depth < 2) return build(txn<string>(), depth + 1);
      if (kind === "delete") return del(keys(deleted), { previous: random.chance(0.4) });
      const key = kind === "put" || kind === "increment" ? free.pop() : undefined;
      if (key === undefined) return get(keys(), { ...this.selection(), countOnly: random.chance(0.15) });
      if (random.chance(0.05)) return touch(key, { ttlSeconds: this.ttlSeconds() });
      return kind === "put"
        ? put(key, this.value(), this.putFields())
        : increment(key, this.incrementFields());
    };
    const some = <T>(min: number, max: number, draw: () => T): T[] =>
      Array.from({ length: random.between(min, max) }, draw);
    const build = (empty: Txn<string>, depth: number): Txn<string> =>
      empty
        .if(...some(0, 2, () => this.#compare(keys())))
        .then(...some(1, 4, () => operation(depth)))
        .else(...some(0, 3, () => operation(depth)));
    return build(begun, 1);
  }

  #compare(keys: string | Range<string>): Compare {
    const random = this.#random;
    const relation = random.pick(["equals", "notEquals", "lessThan", "greaterThan"] as const);
    const target = random.pick(["value", "version", "createRevision", "modRevision", "lease"] as const);
    if (target === "value") return compare(keys).value[relation](String(random.below(this.#values + 1)));
    const operands = { version: random.below(4), lease: random.pick([0, ...this.leases]) };
    return compare(keys)[target][relation](
      target === "version" || target === "lease" ? operands[target] : this.revision(),
    );
  }
}

function keyOf(group: string, at: number | null): string {
  return `${PREFIX}${group}/${at ?? ""}`;
}

function keysOf(group: string): string[] {
  return Array.from({ length: KEYS_OF_GROUP }, (_, at) => keyOf(group, at));
}
