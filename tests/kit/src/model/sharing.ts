import type { Command, CommandResult } from "@raftkv/fsm";
import { nameOf } from "./keys.js";
import type { ModelKeys } from "./keys.js";
import { Refusal, refuse } from "./refusal.js";

type Change = (Command & { kind: "quotaChange" })["change"];
type Limits = Readonly<Record<string, number>>;
type Use = Record<"keys" | "bytes", number>;

/** Who has sent an entry. Both names are null in the log formats that have no owners. */
export interface Sender {
  readonly user: string | null;
  readonly client: string | null;
  readonly isRoot: boolean;
}

/** The owner of each lease, stream or session. */
export type Owners = readonly (string | null)[];

export function ownerOf({ client, user }: Sender): string | null {
  if (user !== null) return `user ${user}`;
  return client === null ? null : `client ${client}`;
}

/** The quotas and the reserve. Nothing is counted as it changes: every figure is added up when it is needed. */
export class ModelSharing {
  readonly #quotas = { user: new Map<string, Limits>(), prefix: new Map<string, Limits>() };
  /** The metadata of older log formats that counts as data. A negative figure is data that counts as metadata. */
  readonly #oldMetadata = new Map<string, Use>();

  change({ limits, name, scope }: Change): CommandResult {
    const quotas = this.#quotas[scope];
    const before = quotas.get(nameOf(name));
    const after = Object.entries({ ...before, ...limits }).filter(([, figure]) => figure !== null);
    if (scope === "prefix" && before === undefined) this.#oldMetadata.delete(nameOf(name));
    if (after.length === 0) quotas.delete(nameOf(name));
    else quotas.set(nameOf(name), Object.fromEntries(after) as Limits);
    return { kind: "quotaChange", existed: before !== undefined, isCounted: true };
  }

  /** At the switch to log format 13, all that fits into a quota counts as data, and the rest as metadata. */
  beginMetadata(keys: ModelKeys): void {
    for (const [prefix, limits] of this.#quotas.prefix) {
      const [used, metadata] = [useOf(prefix, keys), metadataOf(prefix, keys)];
      const old = (limit: keyof Use): number =>
        Math.min(used[limit], limits[limit] ?? Infinity) - (used[limit] - metadata[limit]);
      this.#oldMetadata.set(prefix, { keys: old("keys"), bytes: old("bytes") });
    }
  }

  userDeleted(name: string): void {
    this.#quotas.user.delete(name);
  }

  /** `now` includes what the entry has created so far, and `before` does not. */
  demandOneMore(
    kind: "leases" | "streams" | "sessions",
    limit: number,
    sender: Sender,
    now: Owners,
    before = now,
  ): void {
    const owner = ownerOf(sender);
    const quota = sender.user === null ? undefined : this.#quotas.user.get(sender.user)?.[kind];
    if (sender.user !== null && quota !== undefined && countOf(owner, now) >= quota)
      refuseAtQuota(sender.user, { [kind]: quota, used: countOf(owner, before) });
    const little = Math.max(Math.ceil(limit / 50), Math.min(8, Math.ceil(limit / 4)));
    const holdsLittle = owner === null ? sender.isRoot : countOf(owner, now) < little;
    const reserve = (holdsLittle ? 5 * little : 0) + (sender.isRoot ? little : 0);
    if (now.length >= limit + reserve)
      refuse(kind === "streams" ? "TOO_LARGE" : "OVERLOADED", { [`${kind}Max`]: limit });
  }

  /** No prefix has grown to more than its quota, or to more than twice that in a job's step. */
  demandWithinQuotas(before: ModelKeys, after: ModelKeys, logFormat: number): void {
    const prefixes = [...this.#quotas.prefix.keys()].sort();
    if (logFormat < 13) return this.#demandAsReleased(prefixes, before, after, logFormat);
    const oldMetadata = prefixes.map((prefix) => {
      const [dueBefore, dueAfter] = [dueIn(prefix, before), dueIn(prefix, after)];
      const isStep = dueBefore.some(({ key, modRevision }) => after.get(key)?.modRevision !== modRevision);
      const enqueues = dueAfter.some(({ key }) => before.get(key) === null);
      const [used, wanted] = [useOf(prefix, before), useOf(prefix, after)];
      const [metadataBefore, metadataAfter] = [metadataOf(prefix, before), metadataOf(prefix, after)];
      const old = { keys: 0, bytes: 0, ...this.#oldMetadata.get(prefix) };
      for (const limit of ["keys", "bytes"] as const) {
        const quota = this.#quotas.prefix.get(prefix)?.[limit] ?? Infinity;
        const dataBefore = used[limit] - metadataBefore[limit] + old[limit];
        old[limit] = Math.min(old[limit], metadataAfter[limit]);
        const dataAfter = wanted[limit] - metadataAfter[limit] + old[limit];
        old[limit] -= Math.min(0, dataAfter);
        if (isStep ? dataAfter <= 2 * quota : wanted[limit] <= quota) continue;
        if (
          enqueues
            ? dataAfter > dataBefore
            : useOf(prefix, withoutQueueGrowth(before, after))[limit] > used[limit]
        )
          refuseAtQuota(prefix, { [limit]: quota, used: used[limit] });
      }
      return [prefix, old] as const;
    });
    for (const [prefix, old] of oldMetadata) this.#oldMetadata.set(prefix, old);
  }

  /** In the log formats up to 12, a queue's own keys count as if they had not grown, unless a job is added. */
  #demandAsReleased(prefixes: string[], before: ModelKeys, after: ModelKeys, logFormat: number): void {
    if (prefixes.length === 0) return;
    const jobsIn = (keys: ModelKeys, states: string): string[] =>
      keys
        .all()
        .map(({ key }) => nameOf(key))
        .filter((name) => new RegExp(`queues/[^/]+/v1/(${states})/`).test(name))
        .filter((name) => prefixes.some((one) => name.startsWith(one)));
    const hasMore = (states: string): boolean => jobsIn(after, states).length > jobsIn(before, states).length;
    const dueBefore = new Set(jobsIn(before, "due"));
    const hasSuccessor =
      hasMore("due|dead|result") && jobsIn(after, "due").some((name) => !dueBefore.has(name));
    const judged =
      hasMore("due") || (logFormat >= 11 && hasSuccessor) ? after : withoutQueueGrowth(before, after);
    for (const prefix of prefixes) {
      const [used, wanted] = [useOf(prefix, before), useOf(prefix, judged)];
      const mustFit = logFormat >= 12 ? figuresRaisedByStep(prefix, before, after) : null;
      for (const limit of ["keys", "bytes"] as const) {
        const quota = this.#quotas.prefix.get(prefix)?.[limit] ?? Infinity;
        if (
          wanted[limit] > Math.max(quota, used[limit]) ||
          (mustFit?.[limit] === true && useOf(prefix, after)[limit] > quota)
        )
          refuseAtQuota(prefix, { [limit]: quota, used: used[limit] });
      }
    }
  }

  list(keys: ModelKeys, leases: Owners, streams: Owners): ModelQuota[] {
    const ofUsers = [...this.#quotas.user].map(([name, limits]) => {
      const used = { leases: countOf(`user ${name}`, leases), streams: countOf(`user ${name}`, streams) };
      return { scope: "user", name, limits, used, isCounted: true };
    });
    const ofPrefixes = [...this.#quotas.prefix].map(([name, limits]) => ({
      scope: "prefix",
      name,
      limits,
      used: useOf(name, keys),
      isCounted: true,
    }));
    return [...ofUsers, ...ofPrefixes];
  }
}

export interface ModelQuota {
  readonly scope: string;
  readonly name: string;
  readonly limits: object;
  readonly used: object;
  readonly isCounted: boolean;
}

function countOf(owner: string | null, owners: Owners): number {
  return owners.filter((one) => one === owner).length;
}

function dueIn(prefix: string, keys: ModelKeys) {
  return keys.all().filter(({ key }) => nameOf(key).startsWith(prefix) && partOf(key) === "due");
}

/** Returns the kind of a queue's key, such as "due" or "claim", or null for any other key. */
function partOf(key: Uint8Array): string | null {
  return /queues\/[^/]+\/v1\/([a-z]+)/.exec(nameOf(key))?.[1] ?? null;
}

/** Returns the keys as they would be if none of a queue's had been created or had grown. */
function withoutQueueGrowth(before: ModelKeys, after: ModelKeys): ModelKeys {
  const judged = after.copy();
  for (const { key, value } of after.all()) {
    const earlier = partOf(key) === null ? undefined : before.get(key);
    if (earlier === null) judged.delete(key);
    else if (earlier !== undefined && earlier.value.length < value.length)
      judged.put(key, earlier.value, 0, 0);
  }
  return judged;
}

/** The metadata is the first line of a waiting job's record, the key of a payload, and a queue's keys that hold no job. */
function metadataOf(prefix: string, keys: ModelKeys): Use {
  const metadata = useOf(prefix, keys, (key) => ![null, "due", "dead", "result"].includes(partOf(key)));
  for (const { key, value } of keys.all().filter((one) => nameOf(one.key).startsWith(prefix))) {
    if (partOf(key) === "payload") metadata.bytes -= value.length;
    if (partOf(key) === "due") metadata.bytes += /^[^\n]*\n/.exec(nameOf(value))?.[0].length ?? 0;
  }
  return metadata;
}

/** Says which figures an entry raises with data outside the queues or with further jobs, or null if it enqueues nothing. */
function figuresRaisedByStep(
  prefix: string,
  before: ModelKeys,
  after: ModelKeys,
): { keys: boolean; bytes: boolean } | null {
  const isDue = (key: Uint8Array) => /queues\/[^/]+\/v1\/due\//.test(nameOf(key));
  const enqueued = useOf(prefix, after, (key) => isDue(key) && before.get(key) === null);
  if (enqueued.keys === 0) return null;
  const rise = (limit: "keys" | "bytes", counts: (key: Uint8Array) => boolean): number =>
    useOf(prefix, after, counts)[limit] - useOf(prefix, before, counts)[limit];
  const isData = (key: Uint8Array) => !/queues\/[^/]+\/v1\//.test(nameOf(key));
  const jobs = rise("keys", (key) => /queues\/[^/]+\/v1\/(due|dead|result)\//.test(nameOf(key)));
  return {
    keys: rise("keys", isData) + Math.max(jobs, 0) > 0,
    bytes: rise("bytes", isData) + (jobs > 0 ? enqueued.bytes : 0) > 0,
  };
}

function useOf(
  prefix: string,
  keys: ModelKeys,
  counts = (_key: Uint8Array) => true,
): { keys: number; bytes: number } {
  const under = keys.all().filter(({ key }) => nameOf(key).startsWith(prefix) && counts(key));
  return {
    keys: under.length,
    bytes: under.reduce((sum, { key, value }) => sum + key.length + value.length, 0),
  };
}

function refuseAtQuota(name: string, facts: Limits): never {
  throw new Refusal({
    kind: "refused",
    code: "QUOTA_EXCEEDED",
    facts,
    key: Uint8Array.from(Buffer.from(name, "latin1")),
  });
}
