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
  /** The bytes of each prefix's jobs that are known since log format 14, and the part that a step is not charged for. */
  readonly #jobs = new Map<string, { bytes: number; overdraft: number; owed: number }>();

  change({ limits, name, scope }: Change, keys: ModelKeys, logFormat: number): CommandResult {
    const quotas = this.#quotas[scope];
    const before = quotas.get(nameOf(name));
    const after = Object.entries({ ...before, ...limits }).filter(([, figure]) => figure !== null);
    if (scope === "prefix" && before === undefined) {
      this.#oldMetadata.delete(nameOf(name));
      this.#jobs.set(nameOf(name), {
        bytes: logFormat < 14 ? 0 : jobBytesOf(nameOf(name), keys),
        overdraft: 0,
        owed: 0,
      });
    }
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

  /** No prefix has grown to more than its quota, or to more than twice that in a step that does more than replace its job. */
  demandWithinQuotas(before: ModelKeys, after: ModelKeys, logFormat: number): void {
    const prefixes = [...this.#quotas.prefix.keys()].sort();
    if (logFormat < 13) return this.#demandAsReleased(prefixes, before, after, logFormat);
    const verdicts = prefixes.map((prefix) => this.#judge(prefix, before, after, logFormat));
    const refusals = verdicts.flatMap((verdict) => verdict.refusals);
    const refusal = refusals.find(({ facts }) => "neverFits" in facts) ?? refusals[0];
    if (refusal !== undefined) refuseAtQuota(refusal.prefix, refusal.facts);
    for (const { keep } of verdicts) keep();
  }

  /** Returns the limits of one prefix that an entry breaks, and a function that records the entry if none is broken. */
  #judge(prefix: string, before: ModelKeys, after: ModelKeys, logFormat: number) {
    const isChanged = (key: Uint8Array) => after.get(key)?.modRevision !== before.get(key)?.modRevision;
    const isStep = dueIn(prefix, before).some(({ key }) => isChanged(key));
    const enqueues = dueIn(prefix, after).some(({ key }) => before.get(key) === null);
    const rise = (limit: keyof Use, ...parts: (string | null)[]): number => {
      const counts = (key: Uint8Array) => parts.includes(partOf(key));
      return useOf(prefix, after, counts)[limit] - useOf(prefix, before, counts)[limit];
    };
    const addsJob = rise("keys", "due") > 0 || rise("keys", "due", "dead", "result") > 0;
    const written = after.copy();
    for (const { key } of after.all()) if (!isChanged(key)) written.delete(key);
    const used = useOf(prefix, before);
    const wanted = useOf(prefix, after);
    const metadataBefore = metadataOf(prefix, before);
    const metadataAfter = metadataOf(prefix, after);
    const old = { keys: 0, bytes: 0, ...this.#oldMetadata.get(prefix) };
    const jobs = { bytes: 0, overdraft: 0, owed: 0, ...this.#jobs.get(prefix) };
    const refusals: { prefix: string; facts: Limits }[] = [];
    for (const limit of ["keys", "bytes"] as const) {
      const quota = this.#quotas.prefix.get(prefix)?.[limit] ?? Infinity;
      const onlyReplaces = logFormat >= 14 && isStep && !addsJob && rise(limit, null) <= 0;
      let dataBefore = used[limit] - metadataBefore[limit] + old[limit];
      old[limit] = Math.min(old[limit], metadataAfter[limit]);
      let dataAfter = wanted[limit] - metadataAfter[limit] + old[limit];
      old[limit] -= Math.min(0, dataAfter);
      if (logFormat >= 14 && limit === "bytes") {
        const { overdraft } = jobs;
        const jobGrowth = jobBytesOf(prefix, after) - jobBytesOf(prefix, before);
        const grows = wanted.bytes - metadataAfter.bytes > used.bytes - metadataBefore.bytes;
        jobs.bytes = Math.max(0, jobs.bytes + jobGrowth);
        if (jobGrowth !== 0 && dataAfter <= quota) jobs.overdraft = 0;
        else if (!onlyReplaces || !grows || jobGrowth <= 0) jobs.overdraft = Math.min(overdraft, jobs.bytes);
        else if (overdraft > 0) jobs.overdraft += jobGrowth;
        else if (dataAfter > 2 * quota) jobs.overdraft = jobs.bytes;
        const repaid =
          jobs.overdraft > overdraft ? overdraft - jobs.overdraft : Math.max(0, jobs.owed - jobs.overdraft);
        jobs.owed += repaid < 0 ? jobGrowth : -repaid;
        if (isStep) {
          dataBefore -= jobs.overdraft + repaid;
          dataAfter -= jobs.overdraft;
        }
      }
      if (onlyReplaces || (isStep ? dataAfter <= 2 * quota : wanted[limit] <= quota)) continue;
      const growth = enqueues
        ? dataAfter - dataBefore
        : useOf(prefix, withoutQueueGrowth(before, after))[limit] - used[limit];
      const isLastStep = isStep && !enqueues;
      if (growth <= 0 || (logFormat >= 14 && isLastStep && used[limit] + growth <= quota)) continue;
      const alone = useOf(prefix, written)[limit] - metadataOf(prefix, written)[limit];
      const couldFit = alone <= (isStep ? 2 * quota : quota) || (isLastStep && growth <= quota);
      const mark = logFormat >= 14 && !couldFit ? { neverFits: 1 } : null;
      refusals.push({ prefix, facts: { [limit]: quota, used: used[limit], ...mark } });
    }
    const keep = (): void => {
      this.#oldMetadata.set(prefix, old);
      this.#jobs.set(prefix, jobs);
    };
    return { refusals, keep };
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

/** Adds up the payloads, and each waiting job's data and its key up to the last slash. */
function jobBytesOf(prefix: string, keys: ModelKeys): number {
  let bytes = 0;
  for (const { key, value } of keys.all().filter((one) => nameOf(one.key).startsWith(prefix))) {
    if (partOf(key) === "payload") bytes += value.length;
    if (partOf(key) === "due")
      bytes += nameOf(key).lastIndexOf("/") + nameOf(value).replace(/^[^\n]*\n/, "").length;
  }
  return bytes;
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
