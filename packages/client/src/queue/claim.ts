import { RaftKvError } from "@raftkv/protocol";
import type { KeyValue } from "../key-value.js";
import { compare, get, increment, put } from "../operations.js";
import { txn } from "../txn.js";
import type { Txn } from "../txn.js";
import type { Candidate } from "./backlog.js";
import type { Batcher, StepResult } from "./batcher.js";
import { found } from "./context.js";
import type { Layout } from "./layout.js";

/** A job that this worker holds. */
export interface Claim {
  readonly entry: string;
  readonly id: string;
  /** The revision of the claim's key. */
  readonly revision: number;
  readonly attempt: number;
  readonly stored: KeyValue | null;
}

interface Claimer {
  readonly batcher: Batcher;
  readonly layout: Layout;
  readonly lease: number;
  readonly isDraining: () => boolean;
}

/** The cluster has refused a claim of which an earlier copy may have been applied. */
export class ClaimInDoubt extends Error {}

/**
 * Claims a job and counts the attempt. Resolves with null if another worker was faster.
 * @param token tells this claim apart from every other claim with the same lease.
 */
export async function claimJob(
  { batcher, isDraining, layout, lease }: Claimer,
  { entry, id, modRevision, revision }: Candidate,
  token: string,
): Promise<Claim | null> {
  const [dueKey, claimKey, jobKey] = [layout.due + entry, layout.claim + entry, layout.job + id];
  let count = increment(dueKey);
  let wasInDoubt = false;
  const build = (isInDoubt: boolean): Txn => {
    wasInDoubt ||= isInDoubt;
    // Every claim changes the entry, so an unchanged entry has no claim, and a late copy of this request does nothing.
    const written = compare(dueKey).modRevision;
    const isFree =
      modRevision === null
        ? [written.greaterThan(0), written.lessThan(revision + 1)]
        : [written.equals(modRevision)];
    const claim = txn()
      .if(...isFree)
      .then(get(jobKey), count, put(claimKey, token, { lease }));
    return wasInDoubt ? claim.else(get(jobKey), get(dueKey), get(claimKey)) : claim;
  };
  const step = { build, keys: new Map([[dueKey, true]]), isNeedless: () => !wasInDoubt && isDraining() };
  let result: StepResult;
  try {
    result = await batcher.commit(step).catch((error: unknown) => {
      if (!(error instanceof RaftKvError && /^(?:NOT_A_NUMBER|COUNTER_OVERFLOW)$/.test(error.code)))
        throw error;
      // Another program has overwritten the number of attempts, so the count starts again.
      count = put(dueKey, "1");
      return batcher.commit(step);
    });
  } catch (cause) {
    throw wasInDoubt ? new ClaimInDoubt("a claim may have been applied", { cause }) : cause;
  }
  const [job, counted, held] = result.results;
  if (result.succeeded) {
    const attempt = counted?.kind === "increment" ? counted.value : 1;
    return { entry, id, revision: result.revision, attempt, stored: found(job) };
  }
  const claim = found(held);
  if (claim?.lease !== lease || claim.text() !== token) return null;
  return {
    entry,
    id,
    revision: claim.modRevision,
    attempt: Number(found(counted)?.text()) || 1,
    stored: found(job),
  };
}

const SPREAD = { min: 64, max: 1_024 };
const LEVEL_MAX = 6;
/** A round of claims that all succeed undoes this share of one that all fail, so about one claim in ten is lost. */
const RELIEF = 0.1;
const ROUND_MS_MAX = 50;

/** Keeps workers from all claiming the same jobs. A worker that loses no claims takes the jobs in order, at once. */
export class Contention {
  #level = 0;
  #roundMs = 0;

  /** Returns the number of leading jobs among which to choose `count`. */
  spread(count: number): number {
    if (this.#level === 0) return count;
    return Math.max(count, SPREAD.min, Math.min(SPREAD.max, Math.ceil(2 * count * 2 ** this.#level)));
  }

  /** Returns a time to wait when there are too few jobs to choose among, in which the watch reports others' claims. */
  hesitationMs(): number {
    return Math.random() * this.#level * 4 * this.#roundMs;
  }

  record(lostShare: number, roundMs: number): void {
    this.#level = Math.max(0, Math.min(LEVEL_MAX, this.#level + lostShare - RELIEF * (1 - lostShare)));
    this.#roundMs = Math.min(roundMs, ROUND_MS_MAX);
  }
}
