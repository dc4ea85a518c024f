// These are helpers for the membership tests.
import { RaftKvError } from "@raftkv/client";
import type { ErrorCode, MemberInfo } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { formatHostPort, freePorts } from "@raftkv/node";
import type { RawNodeOptions } from "@raftkv/node";
import type { LocalNodes } from "@raftkv/kit/cluster";

/** A long election timeout, so that a stall of the test process does not make leaders or members look dead. */
export const STEADY = { electionTimeoutMs: "4000" };

/** Prepares a node to join the cluster, and returns its peer address. */
export async function joiner(
  nodes: LocalNodes,
  name: string,
  settings: RawNodeOptions = {},
): Promise<string> {
  return formatHostPort((await nodes.prepareToJoin(name, settings)).advertisePeer);
}

/** Gives a node another peer address for its next start, and returns it. */
export async function newAddress(nodes: LocalNodes, name: string): Promise<string> {
  const [port = 0] = await freePorts(1);
  const address = { host: "127.0.0.1", port };
  nodes.change(name, { listenPeer: address, advertisePeer: address });
  return formatHostPort(address);
}

/** Waits for a node to exit by itself, and returns its error. */
export async function failureOf(nodes: LocalNodes, name: string): Promise<Error | null> {
  const why = await nodes.running.get(name)?.ended.catch((error: unknown) => error as Error);
  await nodes.stop(name);
  return why ?? null;
}

export function member(members: readonly MemberInfo[], name: string): MemberInfo | undefined {
  return members.find((one) => one.name === name);
}

/** Returns the error code that the promise rejects with, or `done` if it succeeds. */
export function codeOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => "done",
    (error: unknown) => (error as { readonly code: string }).code,
  );
}

/** Retries while the request fails with `passing`, a transient error that means nothing was changed. */
export async function untilNot(passing: ErrorCode, ask: () => Promise<unknown>): Promise<void> {
  const { failure } = await until(`it is not refused with ${passing}`, () =>
    ask().then(
      () => ({ failure: null }),
      (error: unknown) =>
        error instanceof RaftKvError && error.code === passing ? null : { failure: error },
    ),
  );
  if (failure !== null) throw failure;
}
