// Passwords are byte strings. A JSON string with a lone surrogate has no UTF-8 encoding, so it is not a password.
import { PASSWORD_BYTES_MAX } from "@raftkv/protocol";
import { AUTH_FAILED, ownError, refuse } from "../wire/errors.js";
import { STATUS } from "../wire/status.js";
import { NO_BYTES } from "../wire/index.js";

const LONE_SURROGATE = /\p{Surrogate}/u;

/**
 * Validates a new password and returns its bytes. An empty password passes here, because the node rejects it later.
 * @throws {StatusError}
 */
export function newPasswordOf(request: {
  readonly password: string | Buffer;
  readonly hashedPassword: string;
}): Buffer {
  const invalid = (message: string): never => refuse(ownError(STATUS.invalidArgument, message));
  if (request.hashedPassword !== "") invalid("bcrypt hashes are not supported: send the password itself");
  const bytes = bytesOf(request.password) ?? invalid("a password in JSON must be valid UTF-8");
  return bytes.length <= PASSWORD_BYTES_MAX
    ? bytes
    : invalid(`a password must be at most ${PASSWORD_BYTES_MAX} bytes`);
}

/**
 * Returns the bytes of a password given at login. raftkv 0.2.0 replaced invalid UTF-8 with U+FFFD before hashing, so a
 * hash that it stored matches only the altered password, `legacyForm`. If nothing is replaced, `legacyForm` is null.
 * @throws {StatusError} if the password is too long.
 */
export function attemptOf(given: string | Buffer): { password: Buffer; legacyForm: Buffer | null } {
  if (Buffer.byteLength(given) > PASSWORD_BYTES_MAX) refuse(AUTH_FAILED);
  const password = bytesOf(given) ?? NO_BYTES;
  const legacyForm = Buffer.from(given.toString());
  return { password, legacyForm: legacyForm.equals(password) ? null : legacyForm };
}

function bytesOf(password: string | Buffer): Buffer | null {
  return typeof password === "string" && LONE_SURROGATE.test(password) ? null : Buffer.from(password);
}
