import { encodeHeaders } from "../http2/header-encoder.js";
import type { Status } from "./status.js";

/** Clients bound the size of trailers, most of them to 8 KiB. A message may triple when it is escaped. */
const MESSAGE_CHARACTERS_MAX = 800;

export const RESPONSE_HEADERS = encodeHeaders({ ":status": "200", "content-type": "application/grpc" });
const SUCCESS = encodeHeaders({ "grpc-status": "0" });

/** The end of a call; null is success. Where no message was sent, it is the response's only block of headers. */
export function trailersOf(status: Status | null, hasResponded: boolean): Buffer {
  const trailers =
    status === null
      ? SUCCESS
      : encodeHeaders({ "grpc-status": String(status.code), "grpc-message": percentEncoded(status.message) });
  return hasResponded ? trailers : Buffer.concat([RESPONSE_HEADERS, trailers]);
}

/** A header may not begin or end with a space, so those are escaped too. */
function percentEncoded(message: string): string {
  return message
    .slice(0, MESSAGE_CHARACTERS_MAX)
    .replace(/[^ -$&-~]+|^ | $/g, (text) =>
      Buffer.from(text).toString("hex").toUpperCase().replace(/../g, "%$&"),
    );
}
