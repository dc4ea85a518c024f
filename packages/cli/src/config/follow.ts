import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "@raftkv/client";
import { TYPES_KEY, WITH_TYPES, patiently, willPass } from "@raftkv/client/internal";
import { visible } from "@raftkv/node/visible-text";
import type { Context } from "@raftkv/base/command";
import { CliError } from "@raftkv/base/command";
import { typesIn } from "../formats/types.js";
import type { Types } from "../formats/types.js";
import { COPIES, LOCK_ENTRY } from "./fleet/keys.js";
import { isOfQueue } from "./stored.js";

export const RETRY_MS = 1_000;
/** Beyond this many waiting states, all but the newest are dropped, so that a slow reader catches up. */
const BACKLOG_MAX = 10;

export interface Following {
  readonly prefix: string;
  readonly consistency: "linearizable" | "serializable";
  /** Runs `body` with a new client. @throws {CliError} */
  readonly withClient: (body: (client: Client) => Promise<void>) => Promise<void>;
  readonly warn: (text: string) => void;
  readonly signal: AbortSignal;
}

/** The keys under a prefix at one revision, without those of streams, queues, locks and copies. */
export interface State {
  readonly client: Client;
  readonly revision: number;
  /** The values by their names below the prefix, in order. */
  readonly values: ReadonlyMap<string, string>;
  readonly types: Types;
  /** The name of a setting that has just got a value which is not UTF-8. `values` has its last valid one. */
  readonly spoilt: string | null;
  /** Aborts once there is a newer state, or the following has ended. */
  readonly outdated: AbortSignal;
}

const isShown = (key: string, value: string | undefined): boolean =>
  value !== undefined && !isOfQueue(key) && !key.includes(COPIES) && !(value === "" && LOCK_ENTRY.test(key));

/** Returns a function that prints each warning only once, since its cause is met again with each change or retry. */
export function warningOnce({ err }: Context): (text: string) => void {
  const said = new Set<string>();
  return (text) => {
    if (!said.has(text)) err.write(`warning: ${visible(text)}\n`);
    said.add(text);
  };
}

export async function pause(ms: number, signal?: AbortSignal): Promise<void> {
  await sleep(ms, null, { signal }).catch(() => undefined);
}

/**
 * Yields the state of a prefix at the start and after each change, until `signal` aborts. It waits out outages. Any other
 * error ends it only before the first state: a running program is better off with its old settings than with none.
 */
export async function* statesOf(following: Following): AsyncGenerator<State, void, undefined> {
  const { signal } = following;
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
  keepMirroring({ ...following, signal: left.signal }, onState).catch((error: unknown) => {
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
  { consistency, prefix, signal, warn, withClient }: Following,
  onState: (state: State) => void,
): Promise<void> {
  const ended = once(signal, "abort");
  let hasBegun = false;
  let latest = new AbortController();
  signal.addEventListener("abort", () => latest.abort());
  const mirrorOnce = async (client: Client): Promise<void> => {
    let settings: (readonly [string, string])[] = [];
    const report = (spoilt: string | null = null): void => {
      const shown = [...mirror].filter(([key, value]) => isShown(key, value));
      const named = shown.map(([key, value]) => [key.slice(prefix.length), value] as const);
      settings = named.filter(([name]) => !name.endsWith(TYPES_KEY));
      latest.abort();
      latest = new AbortController();
      onState({
        client,
        revision: mirror.revision,
        values: new Map(settings.toSorted(([one], [other]) => (one < other ? -1 : 1))),
        types: typesIn(named),
        spoilt,
        outdated: latest.signal,
      });
    };
    const mirror = await client.mirror(
      { prefix },
      {
        ...WITH_TYPES,
        consistency,
        signal: patiently(signal),
        onInvalid(key, { message }) {
          warn(message);
          if (settings.some(([name]) => prefix + name === key)) report(key.slice(prefix.length));
        },
        onChange(changes) {
          if (changes.some(({ key, previous, value }) => isShown(key, value) || isShown(key, previous)))
            report();
        },
      },
    );
    // An empty cluster in place of ours must not take the settings from the programs.
    if (!hasBegun || [...mirror].some(([key, value]) => isShown(key, value))) report();
    hasBegun = true;
    await Promise.race([ended, once(mirror.signal, "abort")]);
    mirror.signal.throwIfAborted();
  };
  while (!signal.aborted) {
    try {
      await withClient(mirrorOnce);
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof CliError) || !(hasBegun || willPass(error.cause, "stale"))) throw error;
      warn(`the settings cannot be read, and raftkv keeps trying: ${error.message} (${error.code})`);
      await pause(RETRY_MS, signal);
    }
  }
}
