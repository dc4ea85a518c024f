// Finds a route to a member: directly, or relayed by a node that has already answered, called the entrance.
import { setTimeout as pause } from "node:timers/promises";
import type { NodeStatus } from "@raftkv/node";
import { Late, normalAddress, statusAlong } from "@raftkv/launcher";
import type { Probe, Question, Route } from "@raftkv/launcher";

/**
 * The direct attempt gets this head start over the relayed one. It cannot be awaited in full, because an address behind
 * a firewall never answers, not even with an error.
 */
const HEAD_START_MS = 500;

export interface Found {
  readonly route: Route;
  readonly probe: Probe<NodeStatus>;
}

/** A node that has answered, and can pass requests on to the other members. */
export interface Entrance {
  readonly address: string;
  readonly status: NodeStatus;
}

/**
 * Asks whichever node is behind an address. If that is not the node's own address, it may be a load balancer that sends
 * the next request elsewhere. The route is then pinned to the node by name, provided that this works.
 */
export async function findAt(address: string, question: Question): Promise<Found> {
  const direct = await ask({ address }, question);
  if (!direct.probe.ok || isOwnAddress({ address, status: direct.probe.value })) return direct;
  const named = await ask({ address, member: direct.probe.value.name }, question);
  return named.probe.ok ? named : direct;
}

/**
 * Asks a member at its advertised address, and through `entrance` if that address does not lead to it (C13).
 * 1. The direct attempt runs alone for a head start, and is returned if its result is final.
 * 2. Otherwise the relayed attempt joins it. The first to come wins: a final direct result, or a relayed success.
 * 3. If both end without winning, `chooseAttempt` decides what to report.
 */
export async function findMember(
  { address, name }: { readonly address: string; readonly name: string },
  entrance: Entrance,
  question: Question,
): Promise<Found> {
  const cancellation = new AbortController();
  const { signal } = cancellation;
  const isMember = ({ probe }: Found): boolean =>
    probe.ok && probe.value.name === name && probe.value.clusterId === entrance.status.clusterId;
  // A result is final if the member has answered. So is a refusal or a bad certificate at the member's address, which
  // is a fault that another route must not hide.
  const isFinal = (attempt: Attempt): boolean =>
    attempt.probe.ok ? isMember(attempt) : !isOutOfReach(attempt.error);
  const direct = ask({ address }, { ...question, signal });
  // The head start takes at most a quarter of the timeout, which leaves the rest for the relayed attempt.
  const headStartMs = Math.min(HEAD_START_MS, question.timeoutMs >> 2);
  try {
    const earlyAttempt = await Promise.race([direct, pause(headStartMs, null, { signal })]);
    if (earlyAttempt !== null && isFinal(earlyAttempt)) return earlyAttempt;
    const isHeadStartUsedUp = earlyAttempt === null;
    const timeoutMs = question.timeoutMs - (isHeadStartUsedUp ? headStartMs : 0);
    const relayed = ask({ address: entrance.address, member: name }, { ...question, timeoutMs, signal });
    return await Promise.race([
      direct.then(async (attempt) =>
        isFinal(attempt) ? attempt : chooseAttempt(attempt, await relayed, entrance),
      ),
      relayed.then(async (attempt) =>
        attempt.probe.ok ? attempt : chooseAttempt(await direct, attempt, entrance),
      ),
    ]);
  } finally {
    cancellation.abort();
  }
}

interface Attempt extends Found {
  /** Null if a response has arrived, even one that reports a failure. */
  readonly error: NodeJS.ErrnoException | null;
}

async function ask(route: Route, question: Question): Promise<Attempt> {
  let error: Attempt["error"] = null;
  const probe = await statusAlong(route, false, { ...question, onError: (thrown) => (error = thrown) });
  return { route, probe, error };
}

/**
 * Chooses which of the two attempts to report. If both failed and the entrance is behind a forwarded port, it gives
 * both reasons, because the failure at the advertised address alone would mislead.
 */
function chooseAttempt(direct: Attempt, relayed: Attempt, entrance: Entrance): Found {
  if (relayed.probe.ok) return relayed;
  if (direct.probe.ok) return direct;
  if (relayed.probe.denial !== undefined) return relayed;
  if (isOwnAddress(entrance)) return direct;
  const reason = `${direct.probe.reason}; through ${entrance.address}: ${relayed.probe.reason}`;
  return { route: direct.route, probe: { ok: false, reason } };
}

/** Recognizes a timeout or a network error, as opposed to a refusal by the server or a bad certificate. */
function isOutOfReach(error: Attempt["error"]): boolean {
  if (error === null) return false;
  const { code, syscall } = error;
  return (
    error instanceof Late || error instanceof AggregateError || syscall !== undefined || code === "ECONNRESET"
  );
}

function isOwnAddress({ address, status }: Entrance): boolean {
  const client = status.members.find(({ name }) => name === status.name)?.client ?? null;
  return client === null || normalAddress(client) === address;
}
