// Validates a change to users or roles and turns it into a command for the log.
import type { Command, UsersChange, UsersView } from "@raftkv/fsm";
import { AUTH_NAME_BYTES_MAX, PASSWORD_BYTES_MAX } from "@raftkv/protocol";
import type { AuthChange, KeyRange } from "@raftkv/protocol";
import type { RequestRefusal } from "../base/refusals.js";
import { isLoopback, parseHostPort } from "../settings/host-port.js";
import type { NodeOptions } from "../settings/node-options.js";
import { storedName } from "./names.js";
import type { PasswordRequest, Passwords } from "./passwords/passwords.js";
import { isEmptyPassword, newSecret } from "./passwords/scrypt.js";

const ADDING: ReadonlySet<AuthChange["kind"]> = new Set(["userAdd", "roleAdd", "userGrant", "roleAllow"]);

const PEERS_NOT_SECURED: RequestRefusal = {
  code: "PEERS_NOT_SECURED",
  message:
    "the members talk over a network without TLS, so anyone who can reach their ports could act as any user: " +
    "give them --peer-cert-file, or force it, or start the node with --auth-without-peer-tls",
};

export interface ChangeContext {
  readonly options: Pick<
    NodeOptions,
    "authWithoutPeerTls" | "listenPeer" | "maxAuthItems" | "peerCertificates"
  >;
  readonly users: Pick<UsersView, "enabled" | "items">;
  readonly peers: readonly string[];
}

/** Checks that a change is well-formed. The native protocol's decoder has already done most of these checks. */
export function validateChange(change: AuthChange): RequestRefusal | null {
  if (!("name" in change)) return null;
  if (change.name === "" && (change.kind === "userAdd" || change.kind === "roleAdd"))
    return { code: "INVALID_ARGUMENT", message: "the name is empty" };
  if (Buffer.byteLength(change.name) > AUTH_NAME_BYTES_MAX) return tooLong("name", AUTH_NAME_BYTES_MAX);
  if ("password" in change) return change.password === null ? null : validatePassword(change.password);
  const range = "permission" in change ? change.permission.range : "range" in change ? change.range : null;
  return range !== null && isEmpty(range)
    ? { code: "INVALID_ARGUMENT", message: "the range ends at or before its start" }
    : null;
}

/** Rejects an empty password, which usually comes from an unset variable in a script. */
export function validatePassword(password: Uint8Array): RequestRefusal | null {
  if (password.length > PASSWORD_BYTES_MAX) return tooLong("password", PASSWORD_BYTES_MAX);
  if (!isEmptyPassword(password)) return null;
  const message = password.length === 0 ? "the password is empty" : "the password has only zero bytes";
  return { code: "INVALID_ARGUMENT", message };
}

/** Checks a change against this node's settings. Settings differ by node, so the state machine cannot do this (F1). */
export function checkSettings(change: AuthChange, context: ChangeContext): RequestRefusal | null {
  const { options, users } = context;
  if (change.kind === "enable")
    return change.force || users.enabled || arePeersSecured(context) ? null : PEERS_NOT_SECURED;
  const limit = options.maxAuthItems;
  if (!ADDING.has(change.kind) || users.items < limit) return null;
  return {
    code: "TOO_LARGE",
    message: `there are ${limit} users, roles, grants and permissions (--max-auth-items)`,
    limit,
  };
}

/** Builds the command, replacing the password with its hash (A6). */
export async function commandOf(
  change: AuthChange,
  passwords: Pick<Passwords, "secretOf">,
  request: Omit<PasswordRequest, "name">,
): Promise<Command | RequestRefusal> {
  const command = (stored: UsersChange): Command => ({ kind: "authChange", change: stored });
  if (!("name" in change)) return command({ kind: change.kind });
  const name = storedName(change.name);
  if ("role" in change) return command({ ...change, name, role: storedName(change.role) });
  if (!("password" in change)) return command({ ...change, name });
  const { kind, password } = change;
  const secret =
    password === null ? newSecret("") : await passwords.secretOf({ ...request, name: "" }, password);
  return "code" in secret ? secret : command({ kind, name, secret });
}

/** Peers count as secured without TLS if they all use loopback, because no other machine can reach them. */
function arePeersSecured({ options, peers }: ChangeContext): boolean {
  if (options.peerCertificates !== null || options.authWithoutPeerTls === true) return true;
  return (
    isLoopback(options.listenPeer.host) && peers.every((peer) => isLoopback(parseHostPort(peer)?.host ?? ""))
  );
}

function isEmpty({ start, end }: KeyRange): boolean {
  return end !== null && Buffer.compare(start, end) >= 0;
}

function tooLong(what: string, limit: number): RequestRefusal {
  return { code: "TOO_LARGE", message: `the ${what} has more than ${limit} bytes`, limit };
}
