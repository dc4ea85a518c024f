import type { IncomingMessage, ServerResponse } from "node:http";
import type { ServedRoute } from "../calls/served-route.js";
import { STATUS } from "../wire/status.js";
import { timeoutMsOf } from "../calls/timeout.js";
import { GatewayCall } from "./gateway-call.js";
import type { GatewayCarrier } from "./gateway-call.js";
import { answerError } from "./json-errors.js";

/** Creates a gateway call, or sends an error and returns null. `served` is undefined for unknown paths. */
export function gatewayCallOf(
  connection: GatewayCarrier,
  request: IncomingMessage,
  response: ServerResponse,
  served: ServedRoute | undefined,
): GatewayCall | null {
  const refuse = (httpStatus: number, code: number, message: string): null => {
    request.on("data", (chunk: Buffer) => connection.bodyReceived(chunk.length, chunk.length));
    answerError(response, { code, message }, httpStatus);
    return null;
  };
  // Reject browsers, which send `Origin`. Otherwise any web page could call this API through a visitor's browser, with
  // the visitor's network access and client certificate.
  if (request.headers.origin !== undefined)
    return refuse(403, STATUS.permissionDenied, "requests from web pages are not served");
  if (served === undefined) return refuse(404, STATUS.notFound, "Not Found");
  if (request.method !== "POST") {
    response.setHeader("allow", "POST");
    return refuse(405, STATUS.unimplemented, "Method Not Allowed");
  }
  const timeoutMs = timeoutMsOf((request.headers["grpc-timeout"] as string | undefined) ?? null);
  if (Number.isNaN(timeoutMs)) return refuse(400, STATUS.invalidArgument, "malformed grpc-timeout");
  const call = new GatewayCall(connection, request, response, served, connection.nowMs + timeoutMs);
  connection.began(call);
  return call;
}
