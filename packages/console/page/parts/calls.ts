// The page's calls to its node, and the hooks that load, poll and change data with them.
import { createContext } from "preact";
import { useContext, useEffect, useRef, useState } from "preact/hooks";
import type { ArgumentsOf, ResultOf } from "../../src/call.js";
import type { CALLS } from "../../src/calls/calls.js";
import { TICKET, currentTicket } from "./ticket.js";

type Name = keyof typeof CALLS;
export type Arguments<Of extends Name> = ArgumentsOf<(typeof CALLS)[Of]>;
export type Result<Of extends Name> = ResultOf<(typeof CALLS)[Of]>;

const TIMEOUT_MS = 30_000;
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

  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }
}

/** These codes say that the node cannot answer for now, whereas any other concerns only one call. */
const OUTAGES = ["NO_ANSWER", "UNAVAILABLE", "TIMEOUT", "OVERLOADED"];

export function isOutage(error: CallError | null): error is CallError {
  return error !== null && OUTAGES.includes(error.code);
}

/** Calls the page's own node. The path is relative, so that it also works behind a proxy. @throws {CallError} */
export async function call<Of extends Name>(
  name: Of,
  given: Arguments<Of>,
  signal: AbortSignal | null = null,
  timeoutMs = TIMEOUT_MS,
): Promise<Result<Of>> {
  const ticket = currentTicket();
  let response: Response;
  let body: unknown;
  try {
    response = await fetch(`console/api/${name}`, {
      method: "POST",
      headers: { "content-type": "application/json", ...(ticket === null ? {} : { [TICKET]: ticket }) },
      body: JSON.stringify(given),
      // A browser has six connections to a node, and reads that wait for a leader must not hold the session's check up.
      priority: name === "session" ? "high" : "low",
      signal: AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(signal === null ? [] : [signal])]),
    });
    body = await response.json();
  } catch {
    throw new CallError("NO_ANSWER", "The node that serves this page does not answer.");
  }
  if (response.ok) return body as Result<Of>;
  const { code = "INTERNAL", error = `the node answered with status ${response.status}` } = body as Record<
    string,
    string
  >;
  throw new CallError(code, `${error}.`);
}

export interface Loaded<Data> {
  /** The last result for the current arguments. It outlasts an error, unless the error is a denial. */
  readonly data: Data | undefined;
  readonly error: CallError | null;
  /** When `data` was asked for, or Infinity while there is none. */
  readonly loadedMs: number;
  readonly reload: () => void;
}

export type FailedLoad = Pick<Loaded<unknown>, "error" | "loadedMs">;

/** Changes the page's list of loads that an outage has stopped. The bar above the view speaks for all of them. */
export const FailedLoads = createContext<(change: (all: FailedLoad[]) => FailedLoad[]) => void>(
  () => undefined,
);

/** While `error` is an outage, this marks the view as stale, and calls `retry` once for each such error. */
export function useRecovery(error: CallError | null, retry: () => void, loadedMs = Infinity): void {
  const report = useContext(FailedLoads);
  useEffect(() => {
    if (!isOutage(error)) return undefined;
    const own = { error, loadedMs };
    report((all) => [...all, own]);
    return whileMounted(async (signal) => {
      signal.addEventListener("abort", () => report((all) => all.filter((each) => each !== own)));
      await pause(error.code === "OVERLOADED" || error.code === "TIMEOUT" ? RETRY_MS.busy : RETRY_MS.gone);
      if (!signal.aborted) retry();
    });
  }, [error]);
}

/**
 * Runs `load` whenever `identity` changes, and again every `everyMs` while the page is visible. `load` gets its own
 * previous result. An `everyMs` of 0 loads only once, unless an outage stops it. `isCostly` marks a call whose
 * duration is work for the node, so that its polling backs off further.
 */
export function useLoad<Data>(
  identity: unknown,
  load: (signal: AbortSignal, previous: Data | undefined) => Promise<Data>,
  everyMs = 0,
  isCostly = false,
): Loaded<Data> {
  const id = JSON.stringify(identity);
  const [round, setRound] = useState(0);
  const empty = {
    id,
    data: undefined as Data | undefined,
    error: null as CallError | null,
    loadedMs: Infinity,
  };
  const [state, setState] = useState(empty);
  const current = state.id === id ? state : empty;
  const latest = useRef({ load, ...current });
  latest.current = { load, ...current };
  const reload = (): void => setRound((count) => count + 1);
  useRecovery(current.error, reload, current.loadedMs);
  useEffect(
    () =>
      whileMounted(async (signal) => {
        let lastMs = 0;
        do {
          const beganMs = performance.now();
          let { data, loadedMs } = latest.current;
          let error: CallError | null = null;
          try {
            data = await latest.current.load(signal, data);
            loadedMs = Date.now() - (performance.now() - beganMs);
          } catch (thrown) {
            error = thrown as CallError;
            if (error.code === "PERMISSION_DENIED") data = undefined;
          }
          if (signal.aborted) return;
          setState({ id, data, error, loadedMs });
          if (everyMs === 0 || isOutage(error)) return;
          const { factor, pauseMsMax } = isCostly && error === null ? COSTLY : PLAIN;
          // One slow call may only have waited for an election, so it takes two to slow the polling down.
          const tookMs = performance.now() - beganMs;
          await pause(everyMs + Math.min(factor * Math.min(tookMs, lastMs), pauseMsMax));
          lastMs = tookMs;
        } while (!signal.aborted);
      }),
    [id, round, everyMs, currentTicket()],
  );
  return { ...current, reload };
}

export function useCall<Of extends Name>(
  name: Of,
  given: Arguments<Of>,
  { everyMs = 0, isCostly = false, timeoutMs = TIMEOUT_MS } = {},
): Loaded<Result<Of>> {
  return useLoad([name, given], (signal) => call(name, given, signal, timeoutMs), everyMs, isCostly);
}

/** Starts the work of an effect, and returns the function that aborts it. */
export function whileMounted(work: (signal: AbortSignal) => Promise<void>): () => void {
  const stop = new AbortController();
  void work(stop.signal);
  return () => stop.abort();
}

/** Runs a change that the user has asked for, one at a time, and keeps its error. */
export function useAction() {
  const [state, setState] = useState({ isBusy: false, error: null as CallError | null });
  const run = (work: () => Promise<unknown>): void => {
    if (state.isBusy) return;
    setState({ isBusy: true, error: null });
    work().then(
      () => setState({ isBusy: false, error: null }),
      (error: CallError) => setState({ isBusy: false, error }),
    );
  };
  return { ...state, run };
}

/** Waits for `ms`, and then until the page is visible, so that a hidden page does not poll. */
async function pause(ms: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, ms));
  if (document.hidden)
    await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
}
