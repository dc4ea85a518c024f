import type { IncomingMessage } from "node:http";
import type { NodeStatus } from "@raftkv/node";
import { splitAddress } from "../connect/address.js";
import { headersOf } from "../connect/login.js";
import type { Login } from "../connect/login.js";
import { requestOver, whyNoAnswer, whyNoTls } from "../connect/tls.js";
import type { Tls } from "../connect/tls.js";

/** An answer, or why there is none. Probing never throws: that a node is down is what it is there to find out. */
export type Probe<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly reason: string; readonly denial?: Denial };

/** The code with which a node has turned the asker away. */
export type Denial = "UNAUTHENTICATED" | "LOGIN_FAILED" | "PERMISSION_DENIED";
const DENIALS: readonly Denial[] = ["UNAUTHENTICATED", "LOGIN_FAILED", "PERMISSION_DENIED"];

/** Larger answers are none of ours. */
const ANSWER_BYTES_MAX = 4 * 1024 * 1024;

interface HttpAnswer {
  readonly status: number;
  readonly body: string;
}

interface Question {
  readonly timeoutMs: number;
  /** Null: without TLS. */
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
  if (parts === null) return { ok: false, reason: `${address} is no HOST:PORT` };
  const startRequest = await requestOver(tls);
  return new Promise((resolve) => {
    const fail = async (error: NodeJS.ErrnoException): Promise<Probe<HttpAnswer>> => ({
      ok: false,
      reason: await whyNoAnswer(error, tls),
    });
    // A connection of its own: one that is kept alive would outlive the command, or the node.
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
  const reason = whyNoRoom(response, body) ?? (await whyNoTls(response));
  return reason === null
    ? { ok: true, value: { status: response.statusCode ?? 0, body } }
    : { ok: false, reason };
}

/** Null when the answer is not about who asks. */
export function denialOf({ statusCode }: IncomingMessage, body: string): Denial | null {
  if (statusCode !== 401 && statusCode !== 403) return null;
  return DENIALS.find((code) => body.includes(`"code":"${code}"`)) ?? null;
}

/** A node that turns a request away before it reads it says so in the status line, or in plain text. */
function whyNoRoom({ statusCode, statusMessage }: IncomingMessage, body: string): string | null {
  if (statusCode !== 503) return null;
  if (statusMessage === "Too Many Connections") return "it has too many connections (HTTP 503)";
  return body.startsWith("too many HTTP requests") ? "too many HTTP requests are under way (HTTP 503)" : null;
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

/** Asks a node for its status, within `timeoutMs`. `hash` makes it read its whole store, at a revision or as it stands. */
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
  if (status === 421) return { ok: false, reason: "it is a node's address for other nodes" };
  if (status !== 200) {
    const said = status === 503 ? probeReason(body) : null;
    return { ok: false, reason: said ?? `it answered HTTP ${status}` };
  }
  try {
    const content: unknown = JSON.parse(body);
    if (looksLikeStatus(content)) return { ok: true, value: content };
  } catch {
    // Said below: whoever answered, it is no node.
  }
  return { ok: false, reason: `what listens on ${address} is no raftkv node` };
}

/** What Prometheus would read. */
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

/** Whether the process `pid` answers at that client address: then its data directory is made as well. */
export async function isListening(
  address: string,
  pid: number | null,
  timeoutMs: number,
  tls: Tls | null,
): Promise<boolean> {
  const status = await probeStatus(address, { timeoutMs, tls });
  // A node that shows its status to users only does not say which process it is.
  return status.ok ? status.value.pid === pid : status.denial !== undefined;
}

/** Whether the node knows a leader and serves linearizable reads. */
export function probeReady(address: string, timeoutMs: number, tls: Tls | null = null): Promise<Probe<true>> {
  return probeYes(address, "/ready", { timeoutMs, tls });
}

/** Whether the node does not know itself broken. */
export function probeHealth(
  address: string,
  timeoutMs: number,
  tls: Tls | null = null,
): Promise<Probe<true>> {
  return probeYes(address, "/health", { timeoutMs, tls });
}

async function probeYes(address: string, path: string, question: Question): Promise<Probe<true>> {
  const answer = await httpRequest(address, path, question);
  if (!answer.ok) return answer;
  const { status, body } = answer.value;
  return status === 200
    ? { ok: true, value: true }
    : { ok: false, reason: probeReason(body) ?? `HTTP ${status}` };
}

/** What a checkpoint made durable. */
export interface CheckpointMade {
  readonly index: number;
  readonly tookMs: number;
}

/** Has a node make a checkpoint now. */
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
    // Said below: whoever answered, it is no node.
  }
  return { ok: false, reason: `what listens on ${address} is no raftkv node` };
}

/** Why, in the words of a node that said no. */
export function probeReason(body: string): string | null {
  try {
    const { error, reason } = JSON.parse(body) as { error?: unknown; reason?: unknown };
    const said = reason ?? error;
    return typeof said === "string" ? said : null;
  } catch {
    return null;
  }
}
