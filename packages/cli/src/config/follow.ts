import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "@raftkv/client";
import { visible } from "@raftkv/node/visible-text";
import type { Context } from "../base/context.js";
import { CliError } from "../base/errors.js";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { isOfQueue } from "./stored.js";

export const RETRY_MS = 1_000;
/** Beyond this many waiting states, all but the newest are dropped, so that a slow reader catches up. */
const BACKLOG_MAX = 10;
const OUTAGES = new Set(["UNAVAILABLE", "TIMEOUT", "OVERLOADED", "NOT_LEADER"]);
/** The entry of a lock has this key, and no value. */
const LOCK_ENTRY = /\/[\da-f]{14}$/;

export interface FollowArguments extends ClusterOptions {
  readonly consistency: "linearizable" | "serializable";
}

/** The keys under a prefix at one revision, without those of streams, queues and locks. */
export interface State {
  readonly client: Client;
  readonly revision: number;
  /** The values by their names below the prefix, in order. */
  readonly values: ReadonlyMap<string, string>;
}

const isShown = (key: string, value: string | undefined): boolean =>
  value !== undefined && !isOfQueue(key) && !(value === "" && LOCK_ENTRY.test(key));

/** Returns a function that prints each warning only once, since its cause is met again with each change or retry. */
export function warningOnce({ err }: Context): (text: string) => void {
  const said = new Set<string>();
  return (text) => {
    if (!said.has(text)) err.write(`warning: ${visible(text)}\n`);
    said.add(text);
  };
}

export async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await sleep(ms, null, { signal }).catch(() => undefined);
}

/**
 * Yields the state of a prefix at the start and after each change, until `signal` aborts. It waits out outages. Any other
 * error ends it only before the first state: a running program is better off with its old settings than with none.
 */
export async function* statesOf(
  context: Context,
  argv: FollowArguments,
  prefix: string,
  signal: AbortSignal,
): AsyncGenerator<State, void, undefined> {
  const backlog: State[] = [];
  let wake = (): void => undefined;
  const left = new AbortController();
  const onState = (state: State): void => {
    if (backlog.push(state) > BACKLOG_MAX) backlog.splice(0, BACKLOG_MAX);
    wake();
  };
  const leave = (): void => left.abort();
  signal.addEventListener("abort", leave);
  left.signal.addEventListener("abort", () => wake());
  let failure: { error: unknown } | undefined;
  keepMirroring(context, argv, prefix, { onState, signal: left.signal }).catch((error: unknown) => {
    failure = { error };
    leave();
  });
  try {
    while (!left.signal.aborted) {
      const state = backlog.shift();
      if (state === undefined) await new Promise<void>((resolve) => (wake = resolve));
      else yield state;
    }
    if (failure !== undefined) throw failure.error;
  } finally {
    signal.removeEventListener("abort", leave);
    leave();
  }
}

async function keepMirroring(
  context: Context,
  argv: FollowArguments,
  prefix: string,
  { onState, signal }: { readonly onState: (state: State) => void; readonly signal: AbortSignal },
): Promise<void> {
  const warn = warningOnce(context);
  const ended = once(signal, "abort");
  let hasBegun = false;
  const mirrorOnce = async (client: Client): Promise<void> => {
    const report = (): void => {
      const shown = [...mirror].filter(([key, value]) => isShown(key, value));
      const named = shown.map(([key, value]) => [key.slice(prefix.length), value] as const);
      onState({
        client,
        revision: mirror.revision,
        values: new Map(named.toSorted(([one], [other]) => (one < other ? -1 : 1))),
      });
    };
    const mirror = await client.mirror(
      { prefix },
      {
        consistency: argv.consistency,
        signal,
        onInvalid: (_key, { message }) => warn(`${message}, and is left out`),
        onChange(changes) {
          if (changes.some(({ key, previous, value }) => isShown(key, value) || isShown(key, previous)))
            report();
        },
      },
    );
    // An empty cluster in place of ours must not take the settings from the programs.
    if (!hasBegun || mirror.size > 0) report();
    hasBegun = true;
    await Promise.race([ended, once(mirror.signal, "abort")]);
    mirror.signal.throwIfAborted();
  };
  while (!signal.aborted) {
    try {
      await withClient(context, argv, mirrorOnce);
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof CliError) || !(hasBegun || OUTAGES.has(error.code))) throw error;
      warn(`the settings cannot be read, and raftkv keeps trying: ${error.message} (${error.code})`);
      await pause(RETRY_MS, signal);
    }
  }
}
