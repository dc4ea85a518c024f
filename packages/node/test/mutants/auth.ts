import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

/** Errors in who may do what, and in logins. */
export const AUTH: readonly Mutant[] = [
  mutantsIn("native/auth-service.ts", "auth/operations")("A1", "changes of members are for any user", [
    "const accessLevel = accessLevelFor(op);",
    'const accessLevel = accessLevelFor(op) === "root" && "change" in request ? "login" : accessLevelFor(op);',
  ]),
  mutantsIn("auth/authorize.ts", "auth/operations")("A10", "the history of a range is not judged", [
    "request.op === Op.history || (request.op === Op.undoCheck && request.query.revision === 0)",
    "request.op === Op.undoCheck && request.query.revision === 0",
  ]),
  mutantsIn("auth/http-guard.ts", "auth/operations")("A1", "a snapshot is for any user", [
    "(routeAccess as AccessLevel)",
    '(routeAccess === "root" ? "login" : (routeAccess as AccessLevel))',
  ]),
  mutantsIn("service/connection.ts", "auth/members")(
    "A1",
    "a protocol's read that names no need is for anybody",
    ['needs ?? "root"', 'needs ?? "anybody"'],
  ),
  mutantsIn("auth/authorize.ts", "auth/operations")("A2", "a range is not judged", [
    "  if (request.op === Op.range) return toDenial(rights.toRead(request.range));\n",
    "",
  ]),
  mutantsIn("service/watch/watches.ts", "auth/parts")(
    "A2",
    "a watch gets the batch that took its permission",
    ["      this.#endDenied();\n      if (first", "      if (first"],
  ),
  mutantsIn("service/watch/watches.ts", "auth/parts")(
    "A2",
    "a watch outlives the snapshot that took its permission",
    ["    this.#endDenied();\n    this.#updateSubscription();", "    this.#updateSubscription();"],
  ),
  mutantsIn("service/forward/calls-frame.ts", "auth/members")("A2", "a forwarded request loses its user", [
    "users.push(call.user);",
    "users.push(1);",
  ]),
  mutantsIn("native/reads/listings.ts", "auth/operations")("A3", "expiring keys are listed to all", [
    "rights.readable.has(key)",
    "rights.readable.has(key) || true",
  ]),
  mutantsIn("auth/authorize.ts", "auth/operations")("A4", "the keys of a lease are shown to all", [
    "keys.every((key) => rights.readable.has(key))",
    "keys.length >= 0",
  ]),
  mutantsIn("native/auth-service.ts", "auth/one-node")("A5", "a failed login leaves the certificate's user", [
    "namesCertificateUser ? baseLogin : baseLogin.anonymous()",
    "namesCertificateUser ? baseLogin : baseLogin",
  ]),
  mutantsIn("auth/tickets.ts", "auth/parts")("A5", "a ticket never expires", [
    "nowMs < bytes",
    "0 * nowMs < bytes",
  ]),
  mutantsIn("auth/tickets.ts", "auth/parts")("A5", "a ticket opens every cluster with its key", [
    ".update(clusterId)",
    ".update(clusterId.slice(0, 0))",
  ]),
  mutantsIn("auth/queries.ts", "auth/operations")("A6", "a listing shows hashes", [
    "{ name: shownName(name), roles:",
    "{ name: shownName(name) + Buffer.from(secret.hash).toString(), roles:",
  ]),
  mutantsIn("auth/snapshot-guard.ts", "auth/members")("A6", "a member that lags gives anybody a snapshot", [
    "authority.isConfirmed && ",
    "",
  ]),
  mutantsIn("auth/passwords/passwords.ts", "auth/parts")("A7", "an unknown user is refused at no cost", [
    "storedHash === null && !users.enabled",
    "storedHash === null",
  ]),
  mutantsIn("auth/passwords/passwords.ts", "auth/parts")("A7", "a guesser keeps the turn", [
    "if (this.#hasHashed) this",
    "if (!this.#hasHashed) this",
  ]),
  mutantsIn("auth/passwords/passwords.ts", "auth/guessers")("A7", "a wrong password is forgotten", [
    "this.#hadWrongPassword.has(connection) || ",
    "",
  ]),
  mutantsIn("auth/authority.ts", "auth/before-a-login")("A3", "reports of damage name keys to anybody", [
    "this.users()?.enabled === false ? report",
    "this.users() !== null ? report",
  ]),
  mutantsIn("service/root-reset.ts", "auth/members")("A8", "a reset is repeated at every start", [
    "rmSync(join(this.#dataDir, FILE),",
    'rmSync(join(this.#dataDir, "none"),',
  ]),
];
