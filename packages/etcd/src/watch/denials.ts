import { INVALID_TOKEN, PERMISSION_DENIED, USER_EMPTY, ownError } from "../wire/errors.js";
import type { Identity } from "../api/identities.js";
import { STATUS } from "../wire/status.js";

export const LOG_IN_AGAIN = ownError(STATUS.unavailable, "the stream needs a new token: open it again");
export const PERMISSION_LOST = ownError(
  STATUS.unavailable,
  "permission denied for a running watch: open the stream again",
);

/** Returns a watch's cancel reason, formatted as Go prints a gRPC error. etcd's clients compare the full text. */
export function reasonOfDenial(code: string, { proof }: Identity): string {
  if (proof === "invalid token") return `rpc error: code = Unauthenticated desc = ${INVALID_TOKEN.message}`;
  if (code === "UNAUTHENTICATED") return `rpc error: code = InvalidArgument desc = ${USER_EMPTY.message}`;
  return `rpc error: code = PermissionDenied desc = ${PERMISSION_DENIED.message}`;
}
