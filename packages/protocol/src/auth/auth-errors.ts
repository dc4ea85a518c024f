function final<const Wire extends number | null>(wire: Wire, meaning: string) {
  return { wire, retryable: false, outcomeKnown: true, exitCode: 5, fact: null, meaning } as const;
}

/**
 * Authentication errors. An old client can receive UNAUTHENTICATED or PERMISSION_DENIED, but would not understand a new
 * wire number. These two codes are therefore sent as INVALID_ARGUMENT with a marker (see `MARKED_CODES`).
 */
export const AUTH_ERRORS = {
  UNAUTHENTICATED: final(
    null,
    "authentication is on, and the client is not logged in, or its user was deleted or has a new password",
  ),
  PERMISSION_DENIED: final(null, "the user lacks a permission, which the message names"),
  LOGIN_FAILED: final(35, "the name or password is wrong, or the ticket is no longer valid"),
  USER_NOT_FOUND: final(36, "the user does not exist"),
  USER_EXISTS: final(37, "the user already exists"),
  ROLE_NOT_FOUND: final(38, "the role does not exist"),
  ROLE_EXISTS: final(39, "the role already exists"),
  NOT_GRANTED: final(
    40,
    "the user does not have that role, or the role has no permission for exactly that range",
  ),
  ROOT_NEEDED: final(41, "the user root must exist and have the role root while authentication is on"),
  PEERS_NOT_SECURED: final(
    42,
    "authentication was not enabled, because the members communicate over a network without TLS",
  ),
} as const;
