import { encodeHeaders } from "../http2/header-encoder.js";
import type { Status } from "../wire/status.js";

/** Error messages are cut to this length, so that even percent-encoded they fit most clients' 8 KiB trailer limit. */
const MESSAGE_CHARACTERS_MAX = 800;

export const RESPONSE_HEADERS = encodeHeaders({ ":status": "200", "content-type": "application/grpc" });
const SUCCESS = encodeHeaders({ "grpc-status": "0" });

/** Encodes a call's trailers, preceded by the headers if none were sent yet. A null status means success. */
export function trailersOf(status: Status | null, hasResponded: boolean): Buffer {
  const trailers =
    status === null
      ? SUCCESS
      : encodeHeaders({ "grpc-status": String(status.code), "grpc-message": percentEncoded(status.message) });
  return hasResponded ? trailers : Buffer.concat([RESPONSE_HEADERS, trailers]);
}

/** Percent-encodes a message. A leading or trailing space is encoded too, because a header value must not have one. */
function percentEncoded(message: string): string {
  return message
    .slice(0, MESSAGE_CHARACTERS_MAX)
    .replace(/[^ -$&-~]+|^ | $/g, (text) =>
      Buffer.from(text).toString("hex").toUpperCase().replace(/../g, "%$&"),
    );
}
