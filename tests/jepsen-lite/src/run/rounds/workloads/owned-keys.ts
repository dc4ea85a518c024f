import type { Random } from "@raftkv/kit";
import { outcomeOf } from "./generator.js";
import type { Depth, Generator, Load, Reach } from "./generator.js";

export interface OwnedKeysOptions {
  readonly name: string;
  /** The number of concurrent writers, each with its own keys. */
  readonly writers: number;
  /** The number of keys per writer, or null to use a new key for every put. */
  readonly keys: number | null;
  readonly valueBytes: readonly [from: number, to: number];
  readonly deletes: number;
  readonly reads: number;
}

/** Null means that the key does not exist. */
type Value = string | null;

const CHECKS_AT_ONCE = 256;
const OLD_KEYS_CHECKED = 300;

/**
 * Checks puts, deletes and reads of keys that each have one sequential writer. A key must hold its last acknowledged
 * value, or the value of a later write whose outcome is unknown. Such a write may still be in flight, so its key is not
 * used again until the next check.
 */
export class OwnedKeys implements Generator {
  readonly name: string;
  acknowledged = 0;
  readonly #options: OwnedKeysOptions;
  readonly #values = new Map<string, Value>();
  /** The value that each key has if its write with an unknown outcome was applied. */
  readonly #unsettled = new Map<string, Value>();
  readonly #recent = new Set<string>();
  #count = 0;

  constructor(options: OwnedKeysOptions) {
    this.name = options.name;
    this.#options = options;
  }

  async run(load: Load): Promise<void> {
    const writers = Array.from({ length: this.#options.writers }, (_, writer) =>
      this.#write(load, writer, load.random.fork()),
    );
    await Promise.all(writers);
  }

  async check({ client }: Reach, random: Random, depth: Depth): Promise<string[]> {
    const keys = depth === "all" ? new Set(this.#values.keys()) : this.#someKeys(random);
    for (const key of this.#unsettled.keys()) keys.add(key);
    const wrong: string[] = [];
    const all = [...keys];
    for (let at = 0; at < all.length; at += CHECKS_AT_ONCE) {
      const some = all.slice(at, at + CHECKS_AT_ONCE);
      const found = await Promise.all(some.map((key) => client.get(key)));
      for (const [i, key] of some.entries()) {
        const value = found[i]?.text() ?? null;
        const error = this.#settle(key, value);
        if (error !== null) wrong.push(error);
      }
    }
    this.#recent.clear();
    return wrong;
  }

  async #write(load: Load, writer: number, random: Random): Promise<void> {
    const { deletes, reads } = this.#options;
    while (await load.goesOn()) {
      const key = this.#pickKey(writer, random);
      if (key === null) return;
      if (random.chance(reads)) await this.#read(load, key);
      else await this.#change(load, key, random.chance(deletes) ? null : this.#newValue(random));
    }
  }

  async #change(load: Load, key: string, value: Value): Promise<void> {
    const { client } = load;
    this.#recent.add(key);
    const outcome = await outcomeOf<unknown>(value === null ? client.delete(key) : client.put(key, value));
    if (outcome.kind === "done") {
      this.#values.set(key, value);
      this.acknowledged += 1;
    } else if (outcome.kind === "unknown") this.#unsettled.set(key, value);
  }

  async #read(load: Load, key: string): Promise<void> {
    const outcome = await outcomeOf(load.client.get(key));
    if (outcome.kind !== "done") return;
    const value = outcome.result?.text() ?? null;
    const expected = this.#values.get(key) ?? null;
    if (value !== expected)
      load.found(`${this.name}: ${key} is ${shown(value)} although it was made ${shown(expected)}`);
  }

  /** Returns null if all of this writer's keys have a write with an unknown outcome. */
  #pickKey(writer: number, random: Random): string | null {
    const { keys, name } = this.#options;
    if (keys === null) return `${name}/${this.#count}`;
    const first = random.below(keys);
    for (let i = 0; i < keys; i += 1) {
      const key = `${name}/${writer}/${(first + i) % keys}`;
      if (!this.#unsettled.has(key)) return key;
    }
    return null;
  }

  /** Returns a unique value of random length. */
  #newValue(random: Random): string {
    this.#count += 1;
    const [from, to] = this.#options.valueBytes;
    return `${this.#count}:`.padEnd(random.between(from, to), "x");
  }

  #someKeys(random: Random): Set<string> {
    const keys = new Set(this.#recent);
    const all = [...this.#values.keys()];
    for (let i = 0; i < OLD_KEYS_CHECKED && all.length > 0; i += 1) keys.add(random.pick(all));
    return keys;
  }

  #settle(key: string, value: Value): string | null {
    const expected = this.#values.get(key) ?? null;
    const possible = this.#unsettled.get(key);
    this.#unsettled.delete(key);
    this.#values.set(key, value);
    if (value === expected || (possible !== undefined && value === possible)) return null;
    const or = possible === undefined ? "" : `, or ${shown(possible)}`;
    return `${this.name}: ${key} is ${shown(value)}, not ${shown(expected)}${or}`;
  }
}

function shown(value: Value): string {
  if (value === null) return "not there";
  return value.length <= 40 ? `"${value}"` : `"${value.slice(0, 20)}…" of ${value.length} bytes`;
}
