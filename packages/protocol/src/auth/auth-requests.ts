// The requests about logins, users and roles. The body of each is one array, whose first element is its kind.
import { rangeToWire } from "../key-range.js";
import type { Limits } from "../limits.js";
import { Op } from "../op.js";
import type { WireRequest } from "../op.js";
import { RequestFault, wantArray, wantBoolean, wantTuple } from "../request/request-fault.js";
import { wantRange } from "../transaction/transaction-decode.js";
import { describe } from "../wire/values.js";
import { ACCESSES, AUTH_NAME_BYTES_MAX, PASSWORD_BYTES_MAX } from "./auth.js";
import type { AuthChange, AuthQuery, LoginProof } from "./auth.js";

/** A kind's wire number is its 1-based position in these lists. */
const PROOFS = ["password", "ticket", "connection"] as const;
const QUERIES = ["status", "users", "roles", "user", "role"] as const;
const CHANGES = [
  "enable",
  "disable",
  "userAdd",
  "userPassword",
  "userDelete",
  "userGrant",
  "userRevoke",
  "roleAdd",
  "roleDelete",
  "roleAllow",
  "roleDeny",
] as const;

export function loginRequest(id: number, deadlineMs: number, proof: LoginProof): WireRequest {
  const fields: unknown[] = [PROOFS.indexOf(proof.kind) + 1];
  if (proof.kind === "password") fields.push(proof.name, proof.password);
  if (proof.kind === "ticket") fields.push(Buffer.from(proof.ticket));
  return [id, Op.login, deadlineMs, fields];
}

export function authQueryRequest(id: number, deadlineMs: number, query: AuthQuery): WireRequest {
  const kind = QUERIES.indexOf(query.kind) + 1;
  return [id, Op.authQuery, deadlineMs, "name" in query ? [kind, query.name] : [kind]];
}

export function authChangeRequest(id: number, deadlineMs: number, change: AuthChange): WireRequest {
  return [id, Op.authChange, deadlineMs, [CHANGES.indexOf(change.kind) + 1, ...changeFields(change)]];
}

function changeFields(change: AuthChange): unknown[] {
  switch (change.kind) {
    case "enable":
      return [change.force];
    case "disable":
      return [];
    case "userAdd":
    case "userPassword":
      return [change.name, change.password];
    case "userDelete":
    case "roleAdd":
    case "roleDelete":
      return [change.name];
    case "userGrant":
    case "userRevoke":
      return [change.name, change.role];
    case "roleAllow": {
      const { access, range } = change.permission;
      return [change.name, ACCESSES.indexOf(access) + 1, ...rangeToWire(range)];
    }
    case "roleDeny":
      return [change.name, ...rangeToWire(change.range)];
  }
}

/** @throws {RequestFault} */
export function wantProof(value: unknown): LoginProof {
  const fields = wantArray(Array.isArray(value) ? value : null, "the fields of a login");
  const kind = wantKind(PROOFS, fields[0], "a login");
  wantTuple(fields, { password: 3, ticket: 2, connection: 1 }[kind], "this login");
  if (kind === "connection") return { kind };
  if (kind === "ticket") return { kind, ticket: wantSecret(fields[1], "ticket").toString() };
  return { kind, name: wantName(fields[1]), password: wantSecret(fields[2], "password") };
}

/** @throws {RequestFault} */
export function wantAuthQuery(value: unknown): AuthQuery {
  const fields = wantArray(value, "the fields of a question about users");
  const kind = wantKind(QUERIES, fields[0], "a question about users");
  const hasName = kind === "user" || kind === "role";
  wantTuple(fields, hasName ? 2 : 1, "this question");
  return hasName ? { kind, name: wantName(fields[1]) } : { kind };
}

/** @throws {RequestFault} */
export function wantAuthChange(value: unknown, limits: Limits): AuthChange {
  const fields = wantArray(value, "the fields of a change of users");
  const kind = wantKind(CHANGES, fields[0], "a change of users");
  const fieldsOfLength = (length: number): readonly unknown[] =>
    wantTuple(fields, length, `the change ${kind}`);
  switch (kind) {
    case "enable":
      return { kind, force: wantBoolean(fieldsOfLength(2)[1], "force") };
    case "disable":
      fieldsOfLength(1);
      return { kind };
    case "userAdd":
    case "userPassword": {
      const [, name, password] = fieldsOfLength(3);
      return {
        kind,
        name: wantName(name),
        password: password === null ? null : wantSecret(password, "password"),
      };
    }
    case "userDelete":
    case "roleAdd":
    case "roleDelete":
      return { kind, name: wantName(fieldsOfLength(2)[1]) };
    case "userGrant":
    case "userRevoke":
      return { kind, name: wantName(fieldsOfLength(3)[1]), role: wantName(fields[2]) };
    case "roleAllow": {
      const [, name, access, start, end] = fieldsOfLength(5);
      const range = wantRange(start, end, limits);
      return {
        kind,
        name: wantName(name),
        permission: { access: wantKind(ACCESSES, access, "the access"), range },
      };
    }
    case "roleDeny":
      return { kind, name: wantName(fieldsOfLength(4)[1]), range: wantRange(fields[2], fields[3], limits) };
  }
}

function wantKind<Kind>(kinds: readonly Kind[], value: unknown, name: string): Kind {
  const kind = typeof value === "number" ? kinds[value - 1] : undefined;
  if (kind !== undefined) return kind;
  throw new RequestFault(`the kind of ${name} is none of 1 to ${kinds.length}`);
}

/** Accepts an empty name, as etcd does. A query for the empty name simply finds nothing. */
function wantName(value: unknown): string {
  if (typeof value !== "string") throw new RequestFault(`the name is ${describe(value)}: text is expected`);
  const limit = AUTH_NAME_BYTES_MAX;
  if (Buffer.byteLength(value) <= limit) return value;
  throw new RequestFault(`the name has more than ${limit} bytes`, { limit });
}

/** The error message never includes the secret. */
function wantSecret(value: unknown, what: "password" | "ticket"): Buffer {
  if (!Buffer.isBuffer(value)) throw new RequestFault(`the ${what} must be sent as bytes`);
  const limit = PASSWORD_BYTES_MAX;
  if (value.length <= limit) return value;
  throw new RequestFault(`the ${what} has more than ${limit} bytes`, { limit });
}
