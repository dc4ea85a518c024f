// Serves the node's own HTTP endpoints: health probes, status, metrics, snapshots and administration. It checks a request's
// origin, method and login before it routes by path. The console's pages come first, and the protocols' paths last.
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Registry } from "prom-client";
import { performance } from "@raftkv/base/timers";
import { WORDING } from "@raftkv/protocol";
import type { HolderRow } from "@raftkv/protocol";
import type { Authority } from "../auth/authority.js";
import {
  httpLogin,
  httpRefusal,
  httpSnapshotRefusal,
  httpStatusOf,
  maySeeHolders,
} from "../auth/http-guard.js";
import { CONDITIONS, servesData } from "../base/conditions.js";
import type { CombinedHandler } from "../net/protocol-handler.js";
import type { NodeCondition } from "../service/node-condition.js";
import type { RequestRefusal } from "../base/refusals.js";
import type { NodeService } from "../service/node-service.js";
import { forAnybody, nodeStatus, reportsDamage } from "../service/status.js";
import type { StatusSource } from "../service/status.js";
import { foreignWarning } from "../peer/formation/foreign-members.js";
import { guardAgainstPages } from "./browsers.js";
import type { TakePiece } from "../group/snapshot/save.js";
import { hasOwnBandwidth } from "../settings/limits/operator-limits.js";
import { ResumableSaves } from "./resumable-saves.js";
import { sendSaved } from "./snapshot-response.js";
import { announceSize } from "./snapshot-size.js";
import { setHistoryLimit } from "./history-route.js";
import { exposition } from "../metrics/exposition.js";
import { withHolderNames } from "../metrics/holder-metrics.js";
import type { HolderFigures } from "../metrics/holder-metrics.js";

/** The methods that each path allows. All other paths allow GET and HEAD. */
const METHODS: Readonly<Record<string, readonly string[]>> = {
  "/v1/admin/checkpoint": ["POST"],
  "/v1/admin/accept-backup": ["POST"],
  "/v1/admin/history": ["GET", "POST"],
  "/v1/admin/resume-expiry": ["POST"],
  "/v1/snapshot": ["GET"],
};

export interface HttpRoutesOptions extends StatusSource {
  readonly condition: NodeCondition;
  readonly authority: Authority;
  readonly metrics: () => Registry;
  readonly holderFigures: HolderFigures;
  readonly holders: () => readonly HolderRow[];
  readonly service: () => NodeService;
}

interface RouteState {
  readonly enqueue: ReturnType<typeof serialQueue>;
  readonly saves: ResumableSaves;
}

export function httpRoutes(
  options: HttpRoutesOptions,
): (request: IncomingMessage, response: ServerResponse, protocols: CombinedHandler) => void {
  const enqueue = serialQueue();
  const saves = new ResumableSaves(options.options.snapshotIdleMs);
  return (request, response, protocols) => {
    answer(options, { enqueue, saves }, request, response, protocols).catch((error: unknown) => {
      sendJson(response, 500, { error: options.authority.forAnybody((error as Error).message) });
    });
  };
}

async function answer(
  options: HttpRoutesOptions,
  { enqueue, saves }: RouteState,
  request: IncomingMessage,
  response: ServerResponse,
  protocols: CombinedHandler,
): Promise<void> {
  // The console answers the requests for its own paths.
  if (protocols.serveOwnHttp(request, response)) return;
  request.resume();
  const url = targetOf(request);
  if (url === null) return sendJson(response, 400, { error: `${request.url} is not a valid request target` });
  // A web page must not use its visitor's browser against this node. A report of damage may even name a key.
  const denial = guardAgainstPages(request, response, url, options.options, reportsDamage(options));
  if (denial !== null) return sendJson(response, 403, denial);
  const allowed = METHODS[url.pathname] ?? ["GET", "HEAD"];
  if (!allowed.includes(request.method ?? "")) {
    response.setHeader("allow", allowed.join(", "));
    return sendJson(response, 405, { error: `method not allowed; use ${allowed.join(" or ")}` });
  }
  if (sendIfRefused(response, await httpRefusal(request, url, options.authority, options.options))) return;
  switch (url.pathname) {
    case "/health":
      return health(options, protocols, response, url.searchParams);
    case "/ready":
    case "/voting":
    case "/reached":
      return readiness(options, response, url.pathname.slice(1) as Probe, url.searchParams);
    case "/v1/status":
      return status(options, enqueue, request, response, url.searchParams);
    case "/v1/clients":
      // A node without a store refuses, because it knows no users and so could not check the login.
      if (options.authority.users() === null) sendJson(response, 503, { error: "this node holds no data" });
      else sendJson(response, 200, { clients: options.service().ledger.list(), holders: options.holders() });
      return;
    case "/v1/admin/checkpoint":
      return checkpoint(options, response);
    case "/v1/admin/accept-backup":
      return acceptBackup(options, response);
    case "/v1/admin/history":
      return history(options, request, response, url.searchParams.get("keep") ?? "");
    case "/v1/admin/resume-expiry":
      return resumeExpiry(options, response);
    case "/v1/snapshot":
      return snapshot(options, saves, request, response, url);
    case "/metrics":
      return metrics(options, request, response);
    default:
      if (protocols.serveHttp(request, response)) return;
      sendJson(response, 404, {
        error: `path ${url.pathname} not found; use /kv/KEY, /health, /ready, /voting, /reached, /metrics, /v1/status, /v1/snapshot or /v1/admin/checkpoint`,
      });
  }
}

/** Sends the refusal as the response, if there is one. Returns whether it did. */
function sendIfRefused(response: ServerResponse, refusal: RequestRefusal | null): boolean {
  if (refusal === null) return false;
  const code = httpStatusOf(refusal);
  if (code === 401) response.setHeader("www-authenticate", 'Basic realm="raftkv", charset="UTF-8"');
  sendJson(response, code, { code: refusal.code, error: refusal.message });
  return true;
}

/** Parses the request target, or returns null. A leading "//" is part of the path, not a host (RFC 9112, 3.2.1). */
function targetOf({ url = "/" }: IncomingMessage): URL | null {
  const target = url.startsWith("/") ? `http://node${url}` : url;
  return URL.canParse(target, "http://node") ? new URL(target, "http://node") : null;
}

/** Answers the liveness probe. It asks no other node, so that the loss of a majority restarts nobody. */
function health(
  { condition, formation }: HttpRoutesOptions,
  protocols: CombinedHandler,
  response: ServerResponse,
  query: URLSearchParams,
): void {
  const { name, ...cause } = condition.now();
  const { health: passes, word } = CONDITIONS[name];
  const warning = foreignWarning(formation.foreign.all) ?? undefined;
  const body = { status: word, ...protocols.health(query), warning, ...(word === "ok" ? {} : cause) };
  sendJson(response, passes ? 200 : 503, body);
}

type Probe = "ready" | "voting" | "reached";

async function readiness(
  options: HttpRoutesOptions,
  response: ServerResponse,
  probe: Probe,
  query: URLSearchParams,
): Promise<void> {
  const { name, ...cause } = await options.condition.probe(probe === "reached");
  const { clusterId, name: member } = options.formation.record;
  const node = { name: member, clusterId, runId: options.runId };
  const identity = query.get("identify") === "true" && { condition: name, node };
  if (CONDITIONS[name][probe]) sendJson(response, 200, { status: probe, ...identity });
  else sendJson(response, 503, { status: `not ${probe}`, ...cause, condition: name, ...identity });
}

async function status(
  options: HttpRoutesOptions,
  enqueue: ReturnType<typeof serialQueue>,
  request: IncomingMessage,
  response: ServerResponse,
  query: URLSearchParams,
): Promise<void> {
  const hash = query.get("hash") === "true";
  const revisionText = query.get("revision");
  const revision = Number(revisionText);
  if (revisionText !== null && (!/^\d+$/.test(revisionText) || !Number.isSafeInteger(revision)))
    return sendJson(response, 400, { error: `revision is "${revisionText}", but must be a whole number` });
  const report = await (hash
    ? enqueue(request, () => nodeStatus(options, revisionText === null ? true : revision))
    : nodeStatus(options, false));
  const { nearLimits = [] } = report ?? {};
  const isNamed = nearLimits.length > 0 && (await maySeeHolders(request, options.authority, options.options));
  const body = report && { ...forAnybody(report, options.authority), ...(isNamed ? { nearLimits } : {}) };
  sendJson(response, 200, body);
}

async function metrics(
  options: HttpRoutesOptions,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const isNamed = await maySeeHolders(request, options.authority, options.options);
  response.writeHead(200, { "content-type": options.metrics().contentType });
  const text = await exposition(options.metrics(), options.options.name);
  response.end(isNamed ? withHolderNames(text, options.options.name, options.holderFigures) : text);
}

/** Takes a checkpoint of all entries that are applied when it starts. Concurrent requests are served in sequence. */
async function checkpoint(options: HttpRoutesOptions, response: ServerResponse): Promise<void> {
  const startMs = performance.now();
  const index = (await options.serving()?.group.checkpoint()) ?? null;
  if (index === null)
    sendJson(response, 503, { error: options.condition.now().reason || "this node does not serve" });
  else sendJson(response, 200, { index, tookMs: Math.round(performance.now() - startMs) });
}

/** Reports the history's limit and size as of a linearizable read. A POST first sets the cluster's limit. */
async function history(
  options: HttpRoutesOptions,
  request: IncomingMessage,
  response: ServerResponse,
  keep: string,
): Promise<void> {
  const monitor = options.serving()?.group.history;
  let reason = await unreadyReason(options);
  if (reason === null && monitor?.status && request.method === "POST") {
    const login = await httpLogin(request, options.authority, options.options);
    const refusal = "code" in login ? login : await setHistoryLimit(options.service(), login, keep);
    if (sendIfRefused(response, refusal)) return;
    // The leader can answer before this node has applied the new limit.
    reason = await unreadyReason(options);
  }
  if (reason === null) await monitor?.measureBriefly();
  if (reason === null && monitor?.status) sendJson(response, 200, monitor.status);
  else sendJson(response, 503, { error: reason ?? "this node holds no data" });
}

async function acceptBackup({ backup, serving }: HttpRoutesOptions, response: ServerResponse): Promise<void> {
  const group = serving()?.group;
  if (group?.isCaughtUpLeader !== true || !group.leads)
    sendJson(response, 503, { error: "this node is not the leader" });
  else if (await backup.accept(group)) sendJson(response, 200, { backupPromise: backup.promise });
  else
    sendJson(response, 503, { error: "no backup is recorded yet, or the change was not committed in time" });
}

/** Resumes the expiry of keys, which is suspended after a restore. Repeat the request until `expiryHeld` is false. */
function resumeExpiry(options: HttpRoutesOptions, response: ServerResponse): void {
  const group = options.serving()?.group;
  if (group?.leads !== true || !group.hasData || !group.time.isSettled)
    return sendJson(response, 503, { error: "this node does not lead" });
  group.time.resume();
  sendJson(response, 200, { expiryHeld: group.time.isHeld });
}

/** Streams a snapshot. It includes every write acknowledged before the request, unless `consistency=serializable`. */
async function snapshot(
  options: HttpRoutesOptions,
  saves: ResumableSaves,
  request: IncomingMessage,
  response: ServerResponse,
  url: URL,
): Promise<void> {
  const saveId = url.searchParams.get("resume");
  if (saveId !== null) {
    if (!saves.resume(saveId, Number(url.searchParams.get("from")), response))
      sendJson(response, 410, { error: "this node cannot resume that save at that byte" });
    return;
  }
  const linearizable = url.searchParams.get("consistency") !== "serializable";
  const { condition } = options;
  const notReplayed = linearizable ? null : await condition.whenReplayed();
  if (notReplayed !== null) return sendJson(response, 503, { error: notReplayed.message });
  const reason = linearizable || !servesData(condition.calls) ? await unreadyReason(options) : null;
  const noData = `this node holds no data: ${WORDING.witness}, or does not serve yet`;
  if (reason !== null || (options.serving()?.data ?? null) === null)
    return sendJson(response, 503, { error: reason ?? noData });
  // The save calls back to check the user's permission. A denial is remembered, because it gets its own HTTP status,
  // while any other refusal of the save is a 503.
  let denial: RequestRefusal | null = null;
  const authorizeAndAnnounce = async () => {
    denial = await httpSnapshotRefusal(request, options.authority, options.options);
    if (denial === null) await announceSize(response, options.serving()?.store ?? null);
    return denial;
  };
  const { snapshotIdleMs } = options.options;
  const saveOptions = saveOptionsOf(options, url.searchParams);
  const save = (take: TakePiece) => options.service().save(take, authorizeAndAnnounce, saveOptions);
  const isResumable = url.searchParams.get("resumable") === "true";
  const send = () => (isResumable ? saves.send(response, save) : sendSaved(response, snapshotIdleMs, save));
  let refusal = await send();
  // An interrupted save gives way to this one, because the node cannot tell whether it will ever resume.
  if (refusal?.code === "OVERLOADED" && (await saves.makeRoom())) refusal = await send();
  if (refusal !== null && !sendIfRefused(response, denial))
    sendJson(response, 503, { error: refusal.message });
}

function saveOptionsOf(
  { options }: HttpRoutesOptions,
  query: URLSearchParams,
): { readonly withStamps: boolean; readonly asksAuto: boolean } {
  return {
    // Earlier releases cannot read a snapshot with stamps, so the caller must ask for them (S17).
    withStamps: query.get("stamps") === "true",
    asksAuto: !hasOwnBandwidth(options) && query.get("bandwidth") === "auto",
  };
}

/** Serializes hash requests, because each reads the whole store. Requests of closed sockets are skipped. */
function serialQueue(): <T>(request: IncomingMessage, act: () => Promise<T>) => Promise<T | null> {
  let queueTail: Promise<unknown> = Promise.resolve();
  return (request, act) => {
    const result = queueTail.then(() => (request.socket.destroyed ? null : act()));
    queueTail = result.catch(() => undefined);
    return result;
  };
}

async function unreadyReason({ condition }: HttpRoutesOptions): Promise<string | null> {
  const { name, reason } = await condition.probe();
  return CONDITIONS[name].ready ? null : reason;
}

function sendJson(response: ServerResponse, status: number, body: unknown): void {
  if (response.headersSent) return void response.end();
  response.writeHead(status, { "content-type": "application/json" });
  response.end(`${JSON.stringify(body)}\n`);
}
