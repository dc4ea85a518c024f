import { encodeHeaders } from "../http2/header-encoder.js";
import type { Status } from "./status.js";

/** Most clients limit trailers to 8 KiB, and percent-encoding can triple the size of a message. */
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

/** A header value must not start or end with a space, so such spaces are escaped too. */
function percentEncoded(message: string): string {
  return message
    .slice(0, MESSAGE_CHARACTERS_MAX)
    .replace(/[^ -$&-~]+|^ | $/g, (text) =>
      Buffer.from(text).toString("hex").toUpperCase().replace(/../g, "%$&"),
    );
}
