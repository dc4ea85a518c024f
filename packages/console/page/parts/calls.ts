// The page's calls to its node, and the hooks that load, poll and change data with them.
import { useEffect, useRef, useState } from "preact/hooks";
import type { ArgumentsOf, ResultOf } from "../../src/call.js";
import type { CALLS } from "../../src/calls/calls.js";
import { shared } from "./shared.js";
import { TICKET, currentTicket } from "./ticket.js";

type Name = keyof typeof CALLS;
export type Arguments<Of extends Name> = ArgumentsOf<(typeof CALLS)[Of]>;
export type Result<Of extends Name> = ResultOf<(typeof CALLS)[Of]>;

const TIMEOUT_MS = 30_000;
const PAGE_ROWS = 25;
/** A node that is too busy gets a longer rest than one that is gone. */
const RETRY_MS = { gone: 1_000, busy: 5_000 };
/**
 * A slow call is polled less often, so that a page adds little to its node's load. The interval grows by `factor` times
 * the call's duration, and by at most `pauseMsMax`.
 */
const PLAIN = { factor: 4, pauseMsMax: 3_000 };
const COSTLY = { factor: 50, pauseMsMax: 20_000 };

export class CallError extends Error {
  readonly code: string;
  /** The number under which the node knows the failed call. */
  readonly attempt: number;

  constructor(code: string, message: string, attempt = 0) {
    super(message);
    this.code = code;
    this.attempt = attempt;
  }
}

/** These codes say that the node cannot answer for now, whereas any other concerns only one call. */
export function isOutage(code = ""): boolean {
  return ["NO_ANSWER", "UNAVAILABLE", "TIMEOUT", "OVERLOADED"].includes(code);
}

/** The node reads numbers of up to 15 digits. */
export function randomNumber(): number {
  return Math.floor(Math.random() * 1e15);
}

/** Calls the page's own node. The path is relative, so that it also works behind a proxy. @throws {CallError} */
export async function call<Of extends Name>(
  name: Of,
  given: Arguments<Of>,
  signal: AbortSignal | null = null,
  timeoutMs = TIMEOUT_MS,
): Promise<Result<Of>> {
  const ticket = currentTicket();
  const attempt = randomNumber();
  let body: { code?: string; error?: string } | null = null;
  try {
    const response = await fetch(`console/api/${name}`, {
      method: "POST",
      headers: {
        "content-type": "application/json",
        "raftkv-attempt": String(attempt),
        ...(ticket === null ? {} : { [TICKET]: ticket }),
      },
      body: JSON.stringify(given),
      // A browser has six connections to a node, and reads that wait for a leader must not hold the session's check up.
      priority: name === "session" ? "high" : "low",
      signal: AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(signal === null ? [] : [signal])]),
    });
    if (response.ok) return (await response.json()) as Result<Of>;
    body = (await response.json()) as { code?: string };
  } catch {
    // This counts as no answer, and so does a proxy's own error, which has no code.
  }
  if (body?.code !== undefined) throw new CallError(body.code, `${body.error}.`, attempt);
  throw new CallError("NO_ANSWER", "The node that serves this page does not answer.", attempt);
}

/** Yields the steps of a call that does bounded work and returns a cursor, from `first` to the end. */
export async function* steps<Cursor, Step extends { next: Cursor | null }>(
  first: Cursor,
  take: (from: Cursor) => Promise<Step>,
): AsyncGenerator<Step> {
  for (let from: Cursor | null = first; from !== null;) {
    const step: Step = await take(from);
    yield step;
    from = step.next;
  }
}

/** Takes steps until they have filled a page, because a busy node may end a step after one row, or before any. */
export async function fullPage<Cursor, Row>(
  first: Cursor,
  take: (from: Cursor) => Promise<{ rows: Row[]; next: Cursor | null }>,
) {
  const rows: Row[] = [];
  for await (const step of steps(first, take))
    if (rows.push(...step.rows) >= PAGE_ROWS) return { rows, next: step.next };
  return { rows, next: null };
}

export interface Loaded<Data> {
  /** The last result for the current arguments. It outlasts an error, unless the error is a denial. */
  readonly data: Data | undefined;
  readonly error: CallError | null;
  /** When `data` was asked for, or Infinity while there is none. */
  readonly loadedMs: number;
}

/** The loads that an outage has stopped. The bar above the view speaks for all of them. */
export const failedLoads = shared<readonly Loaded<unknown>[]>([]);
/** Counts the outages that have ended. */
export const recoveries = shared(0);
const renewals = shared(0);

/** Loads all that the page shows again. */
export function renew(): void {
  renewals.set(renewals.get() + 1);
}

interface Polling {
  /** The interval while the page is visible. Without it, only `renew` and the end of an outage load again. */
  readonly everyMs?: number;
  /** Marks a call whose duration is work for the node, so that its polling backs off further. */
  readonly isCostly?: boolean;
  /** Marks what a dialog asks about, which must not change under the user's eyes. It is not renewed. */
  readonly isFixed?: boolean;
}

/**
 * Runs `load` whenever `identity` changes, and repeats it while an outage stops it. `load` gets its own previous
 * result, and may `show` a part of the next one.
 */
export function useLoad<Data>(
  identity: unknown,
  load: (signal: AbortSignal, previous: Data | undefined, show: (part: Data) => void) => Promise<Data>,
  { everyMs = 0, isCostly = false, isFixed = false }: Polling = {},
): Loaded<Data> {
  const id = JSON.stringify(identity);
  const renewal = renewals.use() + recoveries.use();
  const empty: Loaded<Data> = { data: undefined, error: null, loadedMs: Infinity };
  const [state, setState] = useState({ id, ...empty });
  const current = state.id === id ? state : empty;
  const latest = useRef({ load, ...current });
  latest.current = { load, ...current };
  useEffect(() => {
    if (!isOutage(current.error?.code)) return undefined;
    failedLoads.set([...failedLoads.get(), current]);
    return () => failedLoads.set(failedLoads.get().filter((each) => each !== current));
  }, [current.error]);
  useEffect(() => {
    const stop = new AbortController();
    void poll(stop.signal);
    return () => stop.abort();
  }, [id, isFixed || renewal, everyMs, currentTicket()]);
  return current;

  async function poll(signal: AbortSignal): Promise<void> {
    for (let lastMs = 0; !signal.aborted;) {
      const [beganMs, askedMs] = [performance.now(), Date.now()];
      let { data, loadedMs } = latest.current;
      let error: CallError | null = null;
      const publish = (): void => void (signal.aborted || setState({ id, data, error, loadedMs }));
      const show = (part: Data): void => {
        [data, loadedMs] = [part, askedMs];
        publish();
      };
      try {
        show(await latest.current.load(signal, data, show));
      } catch (thrown) {
        error = thrown as CallError;
        if (error.code === "PERMISSION_DENIED") data = undefined;
        publish();
      }
      const hasFailed = isOutage(error?.code);
      if (everyMs === 0 && !hasFailed) return;
      const { factor, pauseMsMax } = isCostly && error === null ? COSTLY : PLAIN;
      // One slow call may only have waited for an election, so it takes two to slow the polling down.
      const tookMs = hasFailed ? 0 : performance.now() - beganMs;
      const retryMs =
        error?.code === "OVERLOADED" || error?.code === "TIMEOUT" ? RETRY_MS.busy : RETRY_MS.gone;
      await pause(hasFailed ? retryMs : everyMs + Math.min(factor * Math.min(tookMs, lastMs), pauseMsMax));
      lastMs = tookMs;
    }
  }
}

export function useCall<Of extends Name>(
  name: Of,
  given: Arguments<Of>,
  polling: Polling & { timeoutMs?: number } = {},
): Loaded<Result<Of>> {
  return useLoad([name, given], (signal) => call(name, given, signal, polling.timeoutMs), polling);
}

/**
 * Runs what the user has asked for, one at a time, and keeps its error. `onDone` follows unless the work resolves with
 * false, or the user has left the form meanwhile.
 */
export function useAction() {
  const [state, setState] = useState({ isBusy: false, error: null as CallError | null });
  const isShown = useRef(true);
  useEffect(() => () => void (isShown.current = false), []);
  useEffect(() => {
    const error = new CallError("INTERRUPTED", "An outage stopped this, and is over now. Try again.");
    setState((old) => (isOutage(old.error?.code) ? { ...old, error } : old));
  }, [recoveries.use()]);
  const run = (work: () => Promise<unknown>, onDone?: () => void): void => {
    if (state.isBusy) return;
    setState({ isBusy: true, error: null });
    const finish = (result: unknown): void => {
      setState({ isBusy: false, error: null });
      if (result !== false && isShown.current) onDone?.();
    };
    work().then(finish, (error: CallError) => setState({ isBusy: false, error }));
  };
  return { ...state, run };
}

/** Waits for `ms`, and then until the page is visible, so that a hidden page does not poll. */
export async function pause(ms = RETRY_MS.gone): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, ms));
  if (document.hidden)
    await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
}
