// Requests to a node's HTTP endpoints, such as its status, its health and its metrics.
import type { IncomingMessage } from "node:http";
import type { NodeStatus } from "@raftkv/node";
import { CliError } from "@raftkv/base/command";
import { splitAddress } from "../base/address.js";
import type { Login, Route } from "./route.js";
import { NAMES } from "./names.js";
import { RelayRefused, requestAlong } from "./route.js";
import { whyNoAnswer, whyNoTls } from "./tls.js";
import type { Tls } from "./tls.js";

/** A node's answer, or the reason why there is none. A node that is down is a normal result, not an exception. */
export type Probe<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly reason: string; readonly denial?: Denial };

export type Denial = "UNAUTHENTICATED" | "LOGIN_FAILED" | "PERMISSION_DENIED";
const DENIALS: readonly Denial[] = ["UNAUTHENTICATED", "LOGIN_FAILED", "PERMISSION_DENIED"];

/** The size limit for a response. A raftkv node never sends this much. */
const ANSWER_BYTES_MAX = 4 * 1024 * 1024;

export interface HttpAnswer {
  readonly status: number;
  readonly body: string;
}

export interface Question {
  readonly timeoutMs: number;
  readonly tls?: Tls | null;
  readonly login?: Login | null;
  readonly method?: "GET" | "POST";
  readonly signal?: AbortSignal;
  /** Called with the error if no response arrives. */
  readonly onError?: (error: NodeJS.ErrnoException) => void;
}

/** The error of a request that has run out of time. */
export class Late extends Error {}

export async function httpRequest(
  to: string | Route,
  path: string,
  question: Question,
): Promise<Probe<HttpAnswer>> {
  const { login = null, method = "GET", timeoutMs, tls = null } = question;
  const route = typeof to === "string" ? { address: to } : to;
  const cancellation = new AbortController();
  const { signal } = cancellation;
  const timer = setTimeout(() => {
    const host = splitAddress(route.address)?.host ?? "";
    const toWhat = NAMES.waitsFor(host) ? ` to the lookup of ${host}` : "";
    cancellation.abort(new Late(`no answer${toWhat} within ${timeoutMs} ms`));
  }, timeoutMs);
  question.signal?.addEventListener("abort", () => cancellation.abort());
  try {
    const response = await requestAlong(route, tls, { method, path, login, signal });
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of response as AsyncIterable<Buffer>) {
      if ((bytes += chunk.length) > ANSWER_BYTES_MAX) throw new Error("the answer is too long");
      chunks.push(chunk);
    }
    return await answerOf(response, Buffer.concat(chunks).toString());
  } catch (thrown) {
    if (thrown instanceof CliError) throw thrown;
    const error = (signal.aborted ? signal.reason : thrown) as NodeJS.ErrnoException;
    question.onError?.(error);
    return {
      ok: false,
      reason: error instanceof RelayRefused ? error.message : await whyNoAnswer(error, tls),
    };
  } finally {
    clearTimeout(timer);
  }
}

async function answerOf(response: IncomingMessage, body: string): Promise<Probe<HttpAnswer>> {
  const denial = denialOf(response, body);
  if (denial !== null) return { ok: false, reason: probeReason(body) ?? denial, denial };
  const reason = (await overloadReason(response, body)) ?? (await whyNoTls(response));
  return reason === null
    ? { ok: true, value: { status: response.statusCode ?? 0, body } }
    : { ok: false, reason };
}

/** Returns the code of an authentication or authorization failure, or null for any other response. */
export function denialOf({ statusCode }: IncomingMessage, body: string): Denial | null {
  if (statusCode !== 401 && statusCode !== 403) return null;
  return DENIALS.find((code) => code === fieldsOf(body)["code"]) ?? null;
}

/** Recognizes the 503 responses of an overloaded node, which have no JSON body. */
async function overloadReason(response: IncomingMessage, body: string): Promise<string | null> {
  if (response.statusCode !== 503 || probeReason(body) !== null) return null;
  const { WORDING } = await import("@raftkv/client/internal");
  if (response.statusMessage === WORDING.tooManyConnections) return "it has too many connections (HTTP 503)";
  return body.startsWith(WORDING.tooManyRequests)
    ? "too many HTTP requests are in progress (HTTP 503)"
    : null;
}

function looksLikeStatus(value: unknown): value is NodeStatus {
  if (typeof value !== "object" || value === null) return false;
  const { name, pid, role, term, members } = value as Record<string, unknown>;
  return (
    typeof name === "string" &&
    typeof pid === "number" &&
    typeof role === "string" &&
    typeof term === "number" &&
    Array.isArray(members)
  );
}

/** Fetches a node's status. */
export function probeStatus(address: string, question: Question): Promise<Probe<NodeStatus>> {
  return statusAlong({ address }, false, question);
}

/** With `hash`, the node hashes its whole store, at the given or the current revision. */
export async function statusAlong(
  route: Route,
  hash: boolean | number,
  question: Question,
): Promise<Probe<NodeStatus>> {
  const revision = typeof hash === "number" ? `&revision=${hash}` : "";
  const query = hash === false ? "" : `?hash=true${revision}`;
  const answer = await httpRequest(route, `/v1/status${query}`, question);
  if (!answer.ok) return answer;
  const { status, body } = answer.value;
  if (status === 421) return { ok: false, reason: "it is a node's peer address, not its client address" };
  if (status !== 200) {
    const statedReason = status === 503 ? probeReason(body) : null;
    return { ok: false, reason: statedReason ?? `it answered HTTP ${status}` };
  }
  const content = fieldsOf(body);
  if (looksLikeStatus(content)) return { ok: true, value: content };
  return { ok: false, reason: `the server at ${route.address} is not a raftkv node` };
}

export async function probeMetrics(route: Route, question: Question): Promise<Probe<string>> {
  const answer = await httpRequest(route, "/metrics", question);
  if (!answer.ok) return answer;
  const { body, status } = answer.value;
  return status === 200 ? { ok: true, value: body } : { ok: false, reason: `it answered HTTP ${status}` };
}

/** Checks whether process `pid` answers on the client address. A node that answers has created its data directory. */
export async function isListening(address: string, pid: number, question: Question): Promise<boolean> {
  const status = await probeStatus(address, question);
  // A node that requires a login for its status does not reveal its pid, so a denial counts as listening.
  return status.ok ? status.value.pid === pid : status.denial !== undefined;
}

/** Checks whether the node knows a leader and serves linearizable reads. */
export function probeReady(address: string, timeoutMs: number, tls: Tls | null = null): Promise<Probe<true>> {
  return probeOk(address, "/ready", { timeoutMs, tls });
}

/** Asks an endpoint such as `/ready` or `/voting`, which answers 200 or says why not. */
export async function probeOk(to: string | Route, path: string, question: Question): Promise<Probe<true>> {
  const answer = await httpRequest(to, path, question);
  if (!answer.ok) return answer;
  const { status, body } = answer.value;
  return status === 200
    ? { ok: true, value: true }
    : { ok: false, reason: probeReason(body) ?? `HTTP ${status}` };
}

/** The log index that a checkpoint made durable, and the time it took. */
export interface CheckpointMade {
  readonly index: number;
  readonly tookMs: number;
}

export async function postCheckpoint(route: Route, question: Question): Promise<Probe<CheckpointMade>> {
  const answer = await httpRequest(route, "/v1/admin/checkpoint", { ...question, method: "POST" });
  if (!answer.ok) return answer;
  const { body, status } = answer.value;
  if (status !== 200) return { ok: false, reason: probeReason(body) ?? `HTTP ${status}` };
  const { index, tookMs } = fieldsOf(body);
  if (typeof index === "number" && typeof tookMs === "number") return { ok: true, value: { index, tookMs } };
  return { ok: false, reason: `the server at ${route.address} is not a raftkv node` };
}

/** Returns the `reason` or `error` text of a JSON response, or null if it has none. */
export function probeReason(body: string): string | null {
  const { error, reason } = fieldsOf(body);
  const statedReason = reason ?? error;
  return typeof statedReason === "string" ? statedReason : null;
}

/** Returns the fields of a JSON response, and none for any other. */
export function fieldsOf(body: string): Readonly<Record<string, unknown>> {
  try {
    return (JSON.parse(body) as Record<string, unknown> | null) ?? {};
  } catch {
    return {};
  }
}
