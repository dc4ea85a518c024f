/** etcd's errors. Its clients compare the full message text, so these messages must not change. */
import type { CommandResult } from "@raftkv/fsm";
import { sharingMessage } from "@raftkv/protocol";
import { STATUS, StatusError } from "./status.js";
import type { Status } from "./status.js";

const etcd = (code: number, text: string): Status => ({ code, message: `etcdserver: ${text}` });

export const EMPTY_KEY = etcd(STATUS.invalidArgument, "key is not provided");
export const KEY_NOT_FOUND = etcd(STATUS.invalidArgument, "key not found");
export const VALUE_PROVIDED = etcd(STATUS.invalidArgument, "value is provided");
export const LEASE_PROVIDED = etcd(STATUS.invalidArgument, "lease is provided");
export const TOO_MANY_OPERATIONS = etcd(STATUS.invalidArgument, "too many operations in txn request");
export const DUPLICATE_KEY = etcd(STATUS.invalidArgument, "duplicate key given in txn request");
export const INVALID_SORT = etcd(STATUS.invalidArgument, "invalid sort option");
export const BAD_URLS = etcd(STATUS.invalidArgument, "given member URLs are invalid");
export const REQUEST_TOO_LARGE = etcd(STATUS.invalidArgument, "request is too large");
export const BAD_DOWNGRADE_FORMAT = etcd(STATUS.invalidArgument, "wrong downgrade target version format");
export const BAD_DOWNGRADE_TARGET = etcd(STATUS.invalidArgument, "invalid downgrade target version");
export const COMPACTED = etcd(STATUS.outOfRange, "mvcc: required revision has been compacted");
export const FUTURE_REVISION = etcd(STATUS.outOfRange, "mvcc: required revision is a future revision");
export const TTL_TOO_LARGE = etcd(STATUS.outOfRange, "too large lease TTL");
export const NO_SPACE = etcd(STATUS.resourceExhausted, "mvcc: database space exceeded");
export const TOO_MANY_REQUESTS = etcd(STATUS.resourceExhausted, "too many requests");
export const LEASE_NOT_FOUND = etcd(STATUS.notFound, "requested lease not found");
export const MEMBER_NOT_FOUND = etcd(STATUS.notFound, "member not found");
export const LEASE_EXISTS = etcd(STATUS.failedPrecondition, "lease already exists");
export const PEER_URL_EXISTS = etcd(STATUS.failedPrecondition, "Peer URLs already exists");
export const NOT_LEARNER = etcd(STATUS.failedPrecondition, "can only promote a learner member");
export const LEARNER_LAGS = etcd(
  STATUS.failedPrecondition,
  "can only promote a learner member which is in sync with leader",
);
export const TOO_FEW_STARTED = etcd(
  STATUS.failedPrecondition,
  "re-configuration failed due to not enough started members",
);
export const AUTH_NOT_ENABLED = etcd(STATUS.failedPrecondition, "authentication is not enabled");
export const NO_ROOT_USER = etcd(STATUS.failedPrecondition, "root user does not exist");
export const NO_ROOT_ROLE = etcd(STATUS.failedPrecondition, "root user does not have root role");
export const PERMISSION_NOT_GRANTED = etcd(
  STATUS.failedPrecondition,
  "permission is not granted to the role",
);
export const USER_EMPTY = etcd(STATUS.invalidArgument, "user name is empty");
export const ROLE_EMPTY = etcd(STATUS.invalidArgument, "role name is empty");
export const AUTH_FAILED = etcd(STATUS.invalidArgument, "authentication failed, invalid user ID or password");
export const NO_PERMISSION_GIVEN = etcd(STATUS.invalidArgument, "permission not given");
export const BAD_AUTH_MANAGEMENT = etcd(STATUS.invalidArgument, "invalid auth management");
export const PERMISSION_DENIED = etcd(STATUS.permissionDenied, "permission denied");
export const INVALID_TOKEN = etcd(STATUS.unauthenticated, "invalid auth token");
export const NOT_LEADER = etcd(STATUS.failedPrecondition, "not leader");
export const NOT_FOR_LEARNER = etcd(STATUS.failedPrecondition, "rpc not supported for learner");
export const BAD_TRANSFEREE = etcd(STATUS.failedPrecondition, "bad leader transferee");
export const CANCELED = etcd(STATUS.canceled, "request canceled");
export const NO_LEADER = etcd(STATUS.unavailable, "no leader");
export const TIMED_OUT = etcd(STATUS.unavailable, "request timed out");
export const CORRUPT = etcd(STATUS.dataLoss, "corrupt cluster");

const AUTH_ERRORS: Readonly<Record<string, Status>> = {
  UNAUTHENTICATED: USER_EMPTY,
  PERMISSION_DENIED,
  LOGIN_FAILED: AUTH_FAILED,
  ROOT_NEEDED: BAD_AUTH_MANAGEMENT,
  USER_NOT_FOUND: etcd(STATUS.failedPrecondition, "user name not found"),
  USER_EXISTS: etcd(STATUS.failedPrecondition, "user name already exists"),
  ROLE_NOT_FOUND: etcd(STATUS.failedPrecondition, "role name not found"),
  ROLE_EXISTS: etcd(STATUS.failedPrecondition, "role name already exists"),
  NOT_GRANTED: etcd(STATUS.failedPrecondition, "role is not granted to the user"),
};

export type ResultOf<Kind> = Extract<CommandResult, { readonly kind: Kind }>;

export function ownError(code: number, text: string): Status {
  return { code, message: `raftkv: ${text}` };
}

export function refuse(status: Status): never {
  throw new StatusError(status);
}

/**
 * Translates a node error to a gRPC status. Only errors that guarantee the request had no effect can become NO_LEADER.
 */
export function statusOf(
  { code, message }: { readonly code: string; readonly message: string },
  hasLeader: boolean,
): Status {
  switch (code) {
    case "COMPACTED":
      return COMPACTED;
    case "FUTURE_REVISION":
      return FUTURE_REVISION;
    case "LEASE_NOT_FOUND":
      return LEASE_NOT_FOUND;
    case "LEASE_EXISTS":
      return LEASE_EXISTS;
    case "KEY_NOT_FOUND":
      return KEY_NOT_FOUND;
    case "NO_SPACE":
      return NO_SPACE;
    case "OVERLOADED":
      return TOO_MANY_REQUESTS;
    case "MEMBER_NOT_FOUND":
      return MEMBER_NOT_FOUND;
    case "MEMBER_EXISTS":
      return PEER_URL_EXISTS;
    case "MEMBER_LAGS":
      return LEARNER_LAGS;
    case "QUORUM_AT_RISK":
      return TOO_FEW_STARTED;
    case "OUTCOME_UNKNOWN":
    case "TIMEOUT":
    case "TRANSFER_FAILED":
      return TIMED_OUT;
    case "NOT_LEADER":
    case "UNAVAILABLE":
    case "SESSION_EXPIRED":
      return hasLeader ? ownError(STATUS.unavailable, message) : NO_LEADER;
    case "TOO_LARGE":
    case "QUOTA_EXCEEDED":
      return ownError(STATUS.resourceExhausted, message);
    case "INVALID_ARGUMENT":
      return ownError(STATUS.invalidArgument, message);
    default:
      return AUTH_ERRORS[code] ?? ownError(STATUS.failedPrecondition, `${code}: ${message}`);
  }
}

export function statusOfRefused(refused: ResultOf<"refused">): Status {
  const { code, facts } = refused;
  const named = Object.entries(facts).map(([name, value]) => `: ${name} is ${String(value)}`);
  const what =
    code === "RESERVED_KEY"
      ? "the request would change the records of a stream"
      : code === "TOO_LARGE"
        ? "the request exceeds a limit of the cluster"
        : "the request was refused";
  return statusOf({ code, message: sharingMessage(refused) ?? what + named.join("") }, true);
}
