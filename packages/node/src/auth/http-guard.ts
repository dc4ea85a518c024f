import type { IncomingMessage } from "node:http";
import { delay, performance } from "@raftkv/base/timers";
import type { RequestRefusal } from "../base/refusals.js";
import type { NodeOptions } from "../settings/node-options.js";
import type { Authority } from "./authority.js";
import { Login } from "./login.js";
import { NEEDS } from "./needs.js";
import type { AccessLevel } from "./needs.js";
import { NOT_CURRENT, WRONG_TICKET } from "./refusals.js";
import { snapshotRefusal } from "./snapshot-guard.js";
import type { Audit } from "./audit.js";

const COLON = 0x3a;
/** This is half of the time that `raftkv top` gives a node. */
const OPTIONAL_LOGIN_MS = 500;

export type HttpAuthority = Pick<
  Authority,
  | "authorize"
  | "catchUp"
  | "enabled"
  | "isAhead"
  | "isConfirmed"
  | "isOpening"
  | "noUsers"
  | "ofPassword"
  | "ofSocket"
  | "ofTicket"
  | "refusalOf"
  | "users"
> & { readonly audit: Pick<Audit, "refused"> };

/** Authorizes a request by its `authorization` header (RFC 7617, 6750) or certificate. Returns null if allowed. */
export async function httpRefusal(
  request: IncomingMessage,
  url: URL,
  authority: HttpAuthority,
  options: NodeOptions,
): Promise<RequestRefusal | null> {
  const wantsHash = url.pathname === "/v1/status" && url.searchParams.get("hash") === "true";
  const routeAccess = NEEDS.http[wantsHash ? "/v1/status?hash=true" : url.pathname] ?? "root";
  const statusAccess = options.statusAccess ?? "anybody";
  const need = routeAccess === "setting" ? statusAccess : (routeAccess as AccessLevel);
  if (need === "anybody") return null;
  // A node without a store, such as a witness, cannot check logins. It has no data to protect either, so it allows the
  // request. If --status-access requires a login, however, such a node rejects the request.
  if (need === "root" && authority.isOpening) return authority.noUsers();
  if (authority.users() === null) return statusAccess === "anybody" ? null : authority.noUsers();
  if (!authority.enabled) return null;
  const login = await httpUser(request, authority, options, need);
  return login instanceof Login ? null : login;
}

/**
 * Returns the request's login if it has the access level `need`, and otherwise a refusal. Before it denies access, this
 * member catches up with the leader, because its copy of the permissions may be outdated (A2).
 */
export async function httpUser(
  request: IncomingMessage,
  authority: HttpAuthority,
  options: NodeOptions,
  need: AccessLevel = "login",
): Promise<Login | RequestRefusal> {
  if (authority.users() === null) return authority.noUsers();
  // Credentials are ignored while authentication is off, but the leader may just have turned it on.
  if (!authority.enabled && request.headers.authorization !== undefined) await authority.catchUp();
  const login = await httpLogin(request, authority, options);
  if (!(login instanceof Login)) return login;
  const catchUpRefusal = authority.authorize(login, need) === null ? null : await authority.catchUp();
  if (catchUpRefusal !== null && authority.authorize(login, need) !== null) return catchUpRefusal;
  return authority.refusalOf(login, need) ?? login;
}

/** Authorizes a snapshot request a second time, after the snapshot has been opened. */
export function httpSnapshotRefusal(
  request: IncomingMessage,
  authority: HttpAuthority,
  { requestTimeoutMs }: NodeOptions,
): Promise<RequestRefusal | null> {
  return snapshotRefusal(authority, () => loginOf(request, authority, performance.now() + requestTimeoutMs));
}

/** Returns the login under which a request's write is proposed, so that every replica authorizes the write too (A2). */
export async function httpLogin(
  request: IncomingMessage,
  authority: HttpAuthority,
  { requestTimeoutMs }: NodeOptions,
): Promise<Login | RequestRefusal> {
  if (!authority.enabled) return authority.ofSocket(request.socket);
  return loginOf(request, authority, performance.now() + requestTimeoutMs);
}

/**
 * Returns whether an endpoint that needs no login may name users and clients (A10). Such an endpoint must stay quick, so a login
 * that takes long counts as none.
 */
export async function maySeeHolders(
  request: IncomingMessage,
  authority: HttpAuthority,
  options: NodeOptions,
): Promise<boolean> {
  if (!authority.enabled) return authority.users() !== null;
  const late = delay(OPTIONAL_LOGIN_MS, { ref: false });
  const login = await Promise.race([httpLogin(request, authority, options), late]);
  return login instanceof Login && authority.users() !== null && authority.authorize(login, "root") === null;
}

export function httpStatusOf({ code }: RequestRefusal): number {
  if (code === "INVALID_ARGUMENT") return 400;
  if (code === "NOT_UPGRADED") return 409;
  if (code === "UNAUTHENTICATED" || code === "LOGIN_FAILED") return 401;
  return code === "PERMISSION_DENIED" ? 403 : 503;
}

/**
 * Returns the login that the `authorization` header proves, or the socket's own if there is no such header. A ticket is
 * the token from an earlier login. It is "ahead" if it names a user or password that this node has not applied yet, and
 * then counts as wrong only once a leader has confirmed that this node is current.
 */
async function loginOf(
  { headers, socket }: IncomingMessage,
  authority: HttpAuthority,
  expiresAtMs: number,
): Promise<Login | RequestRefusal> {
  const socketLogin = authority.ofSocket(socket);
  const [scheme = "", credentials = ""] = (headers.authorization ?? "").split(/ +/);
  if (scheme.toLowerCase() === "bearer") {
    const login = await authority.ofTicket(socketLogin, credentials);
    if (login === null && authority.isAhead(credentials) && !authority.isConfirmed) return NOT_CURRENT;
    if (login === null) authority.audit.refused(socketLogin, WRONG_TICKET);
    return login ?? WRONG_TICKET;
  }
  const pair = Buffer.from(credentials, "base64");
  const colon = pair.indexOf(COLON);
  if (scheme.toLowerCase() !== "basic") return socketLogin;
  if (colon === -1) return socketLogin.anonymous();
  const isWanted = (): boolean => !socket.destroyed && performance.now() <= expiresAtMs;
  return authority.ofPassword(
    socketLogin,
    pair.toString("utf8", 0, colon),
    pair.subarray(colon + 1),
    isWanted,
  );
}
