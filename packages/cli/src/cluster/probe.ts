import type { IncomingMessage } from "node:http";
import type { NodeStatus } from "@raftkv/node";
import { splitAddress } from "../connect/address.js";
import { headersOf } from "../connect/login.js";
import type { Login } from "../connect/login.js";
import { requestOver, whyNoAnswer, whyNoTls } from "../connect/tls.js";
import type { Tls } from "../connect/tls.js";

/** A node's answer, or the reason why there is none. A node that is down is a normal result, not an exception. */
export type Probe<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly reason: string; readonly denial?: Denial };

export type Denial = "UNAUTHENTICATED" | "LOGIN_FAILED" | "PERMISSION_DENIED";
const DENIALS: readonly Denial[] = ["UNAUTHENTICATED", "LOGIN_FAILED", "PERMISSION_DENIED"];

/** The size limit for a response. A raftkv node never sends this much. */
const ANSWER_BYTES_MAX = 4 * 1024 * 1024;

interface HttpAnswer {
  readonly status: number;
  readonly body: string;
}

interface Question {
  readonly timeoutMs: number;
  readonly tls: Tls | null;
  readonly login?: Login | null;
  readonly method?: "GET" | "POST";
}

export async function httpRequest(
  address: string,
  path: string,
  question: Question,
): Promise<Probe<HttpAnswer>> {
  const { login = null, method = "GET", timeoutMs, tls } = question;
  const parts = splitAddress(address);
  if (parts === null) return { ok: false, reason: `${address} is not HOST:PORT` };
  const startRequest = await requestOver(tls);
  return new Promise((resolve) => {
    const fail = async (error: NodeJS.ErrnoException): Promise<Probe<HttpAnswer>> => ({
      ok: false,
      reason: await whyNoAnswer(error, tls),
    });
    // Keep-alive is disabled, because a pooled connection could outlive the command or the node.
    const request = startRequest(
      { ...parts, method, path, headers: headersOf(login), agent: false },
      (response) => {
        const chunks: Buffer[] = [];
        let bytes = 0;
        response.on("data", (chunk: Buffer) => {
          bytes += chunk.length;
          if (bytes > ANSWER_BYTES_MAX) request.destroy(new Error("the answer is too long"));
          else chunks.push(chunk);
        });
        response.once("error", (error) => resolve(fail(error)));
        response.once("end", () => {
          clearTimeout(timer);
          resolve(answerOf(response, Buffer.concat(chunks).toString()));
        });
      },
    );
    const timer = setTimeout(() => request.destroy(new Error(`no answer within ${timeoutMs} ms`)), timeoutMs);
    request.once("error", (error: NodeJS.ErrnoException) => {
      clearTimeout(timer);
      resolve(fail(error));
    });
    request.end();
  });
}

async function answerOf(response: IncomingMessage, body: string): Promise<Probe<HttpAnswer>> {
  const denial = denialOf(response, body);
  if (denial !== null) return { ok: false, reason: probeReason(body) ?? denial, denial };
  const reason = overloadReason(response, body) ?? (await whyNoTls(response));
  return reason === null
    ? { ok: true, value: { status: response.statusCode ?? 0, body } }
    : { ok: false, reason };
}

/** Returns the code of an authentication or authorization failure, or null for any other response. */
export function denialOf({ statusCode }: IncomingMessage, body: string): Denial | null {
  if (statusCode !== 401 && statusCode !== 403) return null;
  return DENIALS.find((code) => body.includes(`"code":"${code}"`)) ?? null;
}

/** Recognizes the 503 responses of an overloaded node, which have no JSON body. */
function overloadReason({ statusCode, statusMessage }: IncomingMessage, body: string): string | null {
  if (statusCode !== 503) return null;
  if (statusMessage === "Too Many Connections") return "it has too many connections (HTTP 503)";
  return body.startsWith("too many HTTP requests")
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

/** Fetches a node's status. With `hash`, the node hashes its whole store, at the given or the current revision. */
export async function probeStatus(
  address: string,
  {
    timeoutMs,
    hash = false,
    tls = null,
    login = null,
  }: {
    readonly timeoutMs: number;
    readonly hash?: boolean | number;
    readonly tls?: Tls | null;
    readonly login?: Login | null;
  },
): Promise<Probe<NodeStatus>> {
  const revision = typeof hash === "number" ? `&revision=${hash}` : "";
  const query = hash === false ? "" : `?hash=true${revision}`;
  const answer = await httpRequest(address, `/v1/status${query}`, { timeoutMs, tls, login });
  if (!answer.ok) return answer;
  const { status, body } = answer.value;
  if (status === 421) return { ok: false, reason: "it is a node's peer address, not its client address" };
  if (status !== 200) {
    const said = status === 503 ? probeReason(body) : null;
    return { ok: false, reason: said ?? `it answered HTTP ${status}` };
  }
  try {
    const content: unknown = JSON.parse(body);
    if (looksLikeStatus(content)) return { ok: true, value: content };
  } catch {
    // A body that is not JSON is reported below.
  }
  return { ok: false, reason: `the server at ${address} is not a raftkv node` };
}

export async function probeMetrics(
  address: string,
  timeoutMs: number,
  tls: Tls | null,
  login: Login | null = null,
): Promise<Probe<string>> {
  const answer = await httpRequest(address, "/metrics", { timeoutMs, tls, login });
  if (!answer.ok) return answer;
  const { body, status } = answer.value;
  return status === 200 ? { ok: true, value: body } : { ok: false, reason: `it answered HTTP ${status}` };
}

/** Checks whether process `pid` answers on the client address. A node that answers has created its data directory. */
export async function isListening(
  address: string,
  pid: number | null,
  timeoutMs: number,
  tls: Tls | null,
): Promise<boolean> {
  const status = await probeStatus(address, { timeoutMs, tls });
  // A node that requires a login for its status does not reveal its pid, so a denial counts as listening.
  return status.ok ? status.value.pid === pid : status.denial !== undefined;
}

/** Checks whether the node knows a leader and serves linearizable reads. */
export function probeReady(address: string, timeoutMs: number, tls: Tls | null = null): Promise<Probe<true>> {
  return probeOk(address, "/ready", { timeoutMs, tls });
}

/** Checks whether the node is ready and is a voter. */
export function probeVoting(address: string, timeoutMs: number, tls: Tls | null): Promise<Probe<true>> {
  return probeOk(address, "/voting", { timeoutMs, tls });
}

/** Checks that the node has not detected a failure in itself. */
export function probeHealth(
  address: string,
  timeoutMs: number,
  tls: Tls | null = null,
): Promise<Probe<true>> {
  return probeOk(address, "/health", { timeoutMs, tls });
}

async function probeOk(address: string, path: string, question: Question): Promise<Probe<true>> {
  const answer = await httpRequest(address, path, question);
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

export async function postCheckpoint(
  address: string,
  timeoutMs: number,
  tls: Tls | null,
  login: Login | null = null,
): Promise<Probe<CheckpointMade>> {
  const answer = await httpRequest(address, "/v1/admin/checkpoint", {
    timeoutMs,
    tls,
    login,
    method: "POST",
  });
  if (!answer.ok) return answer;
  const { body, status } = answer.value;
  if (status !== 200) return { ok: false, reason: probeReason(body) ?? `HTTP ${status}` };
  try {
    const { index, tookMs } = JSON.parse(body) as Partial<CheckpointMade>;
    if (typeof index === "number" && typeof tookMs === "number")
      return { ok: true, value: { index, tookMs } };
  } catch {
    // A body that is not JSON is reported below.
  }
  return { ok: false, reason: `the server at ${address} is not a raftkv node` };
}

export function probeReason(body: string): string | null {
  try {
    const { error, reason } = JSON.parse(body) as { error?: unknown; reason?: unknown };
    const said = reason ?? error;
    return typeof said === "string" ? said : null;
  } catch {
    return null;
  }
}
