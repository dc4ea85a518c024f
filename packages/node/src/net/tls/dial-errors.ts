import type { IncomingMessage } from "node:http";
import { isHangUp, tlsFaultOf, tlsFaultOfAnswer } from "@raftkv/protocol";
import type { TlsFault } from "@raftkv/protocol";

const ALL_OR_NONE = "all members need --peer-cert-file, or none";

/** Describes a failure to connect to a member, for the log. `isSecure` is true if the attempt used TLS. */
export function whyNotDialled(error: Error, isSecure: boolean): string {
  const fault = tlsFaultOf(error);
  if (fault !== null) return describeFault(fault);
  // Node.js tries each address of a name. If all fail, the reasons are inside an AggregateError with no message.
  const { errors } = error as { readonly errors?: readonly Error[] };
  if (errors !== undefined) return errors.map(({ message }) => message).join(", ");
  return isSecure || !isHangUp(error)
    ? error.message
    : `${error.message}: it may speak TLS only, and ${ALL_OR_NONE}`;
}

/** Describes an HTTP response that rejected the upgrade to the peer protocol, for the log. */
export function refusalOf({ statusCode = 0, statusMessage = "" }: IncomingMessage): string {
  const fault = tlsFaultOfAnswer(statusCode, statusMessage);
  return fault === null
    ? `it answered HTTP ${statusCode}, so it is not a peer address`
    : describeFault(fault);
}

function describeFault({ kind, why }: TlsFault): string {
  switch (kind) {
    case "untrusted":
      return `its certificate is not trusted: ${why}; it must be of the CA in --peer-trusted-ca-file, and for the address that is dialled`;
    case "refused":
      return `it does not take this node's certificate: ${why}; --peer-cert-file must be of the CA that it trusts`;
    case "plain":
      return `it speaks no TLS: ${ALL_OR_NONE}`;
  }
}
