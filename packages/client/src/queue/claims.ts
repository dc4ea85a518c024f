// How workers agree on who runs a job. A "version" is the name of a job's entry with its mod revision, and stands for
// one attempt. A "claim" is a key that lists the versions that a worker wants to run. An "epoch" is a worker under one
// lease.
//
// Any worker may write a claim unconditionally, and the oldest claim that lists a version holds it. A claim is deleted
// only when every version that it holds is gone. The holder of a version therefore never changes, and a late or
// duplicate claim holds nothing (C15).
import { asBuffer } from "../base/key-value-forms.js";
import type { KeyValue } from "../model/key-value.js";
import type { GetOptions } from "../options/options.js";
import type { QueueReader } from "./context.js";
import { entryOf, nameOf } from "./layout.js";
import type { Entry, Layout } from "./layout.js";

export interface Claim {
  readonly key: string;
  /** The name of the epoch that wrote the claim. */
  readonly epoch: string;
  readonly versions: readonly string[];
}

type ClaimKey = Pick<KeyValue<string>, "key" | "value" | "createRevision">;

/** An in-memory copy of a queue's claims, of the epochs whose lease is alive, and of whether the queue is paused. */
export class Claims {
  /** The revision at which the claims were read. */
  readonly revision: number;
  isPaused = false;
  isOrdered = false;
  readonly #layout: Layout;
  readonly #byKey = new Map<string, Claim>();
  /** The claims that list each version, oldest first. */
  readonly #byVersion = new Map<string, readonly Claim[]>();
  /** Maps each live epoch to its worker's "host:pid". */
  readonly #liveEpochs = new Map<string, string>();

  constructor(layout: Layout, revision: number, keys: readonly ClaimKey[]) {
    this.#layout = layout;
    this.revision = revision;
    for (const kv of keys.toSorted((a, b) => a.createRevision - b.createRevision)) this.apply(kv.key, kv);
  }

  static async read({ client, layout }: QueueReader, options: GetOptions): Promise<Claims> {
    const range = { start: layout.claim, end: `${layout.paused}\0` };
    const { entries, revision } = await client.getRange(range, options);
    return new Claims(layout, revision, entries);
  }

  /** Lists the claims, oldest first. */
  all(): Iterable<Claim> {
    return this.#byKey.values();
  }

  isAlive(epoch: string): boolean {
    return this.#liveEpochs.has(epoch);
  }

  get workers(): number {
    return this.#liveEpochs.size;
  }

  workerOf(epoch: string): string | null {
    return this.#liveEpochs.get(epoch) ?? null;
  }

  /** Returns the oldest claim that lists a version. The answer is meaningful only while the version exists. */
  holderOf(version: string): Claim | null {
    return this.#byVersion.get(version)?.[0] ?? null;
  }

  /** Returns the versions that a claim holds, and perhaps some that are gone. */
  heldBy(claim: Claim): string[] {
    return claim.versions.filter((version) => this.holderOf(version) === claim);
  }

  heldByLiveEpochs(): string[] {
    return [...this.all()].flatMap((claim) => (this.isAlive(claim.epoch) ? this.heldBy(claim) : []));
  }

  /** Applies the change of any key. Returns the claim that it creates, or null. */
  apply(key: string, kv: Omit<ClaimKey, "key"> | null): Claim | null {
    const { claim, claimed, claimer, ordered, paused } = this.#layout;
    if (key.startsWith(claim) || key.startsWith(claimed))
      return kv === null ? this.#delete(key) : this.#add(key, kv);
    if (key === paused) this.isPaused = kv !== null;
    if (key === ordered) this.isOrdered = kv !== null;
    if (!key.startsWith(claimer)) return null;
    if (kv === null) this.#liveEpochs.delete(key.slice(claimer.length));
    else this.#liveEpochs.set(key.slice(claimer.length), asBuffer(kv.value).toString());
    return null;
  }

  #add(key: string, kv: Omit<ClaimKey, "key">): Claim | null {
    // A claim whose reply was lost is written again, and keeps its age.
    if (this.#byKey.has(key)) return null;
    // The key is `claim/<epoch>/<number>` or `claimed/<epoch>/<number>`.
    const epoch = key.slice(key.indexOf("/", this.#layout.claim.length - 1) + 1, key.lastIndexOf("/"));
    const claim = { key, epoch, versions: asBuffer(kv.value).toString().split("\n") };
    this.#byKey.set(key, claim);
    for (const version of claim.versions)
      this.#byVersion.set(version, this.#byVersion.get(version)?.concat(claim) ?? [claim]);
    return claim;
  }

  #delete(key: string): null {
    for (const version of this.#byKey.get(key)?.versions ?? []) {
      const others = this.#byVersion.get(version)?.filter((claim) => claim.key !== key) ?? [];
      if (others.length === 0) this.#byVersion.delete(version);
      else this.#byVersion.set(version, others);
    }
    this.#byKey.delete(key);
    return null;
  }
}

/** A claim's key ends with the time at which it was made, in microseconds. */
export function claimedAtMsOf({ key }: Claim): number {
  return Math.floor(Number(key.slice(key.lastIndexOf("/") + 1)) / 1000);
}

/** Reads those of the given versions that still exist. */
export async function readVersions(
  { client, layout }: QueueReader,
  versions: readonly string[],
  options: GetOptions,
): Promise<Entry[]> {
  const read = async (version: string): Promise<Entry[]> => {
    const name = nameOf(version);
    const kv = await client.get(layout.due + name, options);
    const entry = kv === null ? null : entryOf(name, kv);
    return entry?.version === version ? [entry] : [];
  };
  return (await Promise.all(versions.map(read))).flat();
}
