// What the tests of a cluster whose members change do with its nodes.
import { RaftKvError } from "@raftkv/client";
import type { ErrorCode, MemberInfo } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { formatHostPort, freePorts } from "@raftkv/node";
import type { RawNodeOptions } from "@raftkv/node";
import type { LocalNodes } from "@raftkv/kit/cluster";

/** For tests in which no leader may step down, and no member count as gone, because the process stood still. */
export const STEADY = { electionTimeoutMs: "4000" };

/** Plans a node that is to join, and returns where the others are to find it. */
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

/** Waits for the end of a node that ends by itself; resolves with why. */
export async function failureOf(nodes: LocalNodes, name: string): Promise<Error | null> {
  const why = await nodes.running.get(name)?.ended.catch((error: unknown) => error as Error);
  await nodes.stop(name);
  return why ?? null;
}

export function member(members: readonly MemberInfo[], name: string): MemberInfo | undefined {
  return members.find((one) => one.name === name);
}

/** The code with which something was refused; `done` when it was not. */
export function codeOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => "done",
    (error: unknown) => (error as { readonly code: string }).code,
  );
}

/** Asks again while it is refused for what passes: nothing was done then. */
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
