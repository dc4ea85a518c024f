import { STATUS_CODES } from "node:http";
import type { ServerResponse } from "node:http";
import type { Status } from "../wire/status.js";

/** The HTTP status for each gRPC status code, as in the gateway of etcd 3.6. */
const HTTP_STATUS = [200, 499, 500, 400, 504, 404, 409, 403, 429, 400, 409, 400, 501, 500, 503, 500, 401];

export const JSON_TYPE = { "content-type": "application/json" } as const;

export function httpStatusOf({ code }: Status): number {
  return HTTP_STATUS[code] ?? 500;
}

export function answerJson(response: ServerResponse, httpStatus: number, json: string): void {
  response.writeHead(httpStatus, { ...JSON_TYPE, "content-length": Buffer.byteLength(json) });
  response.end(json);
}

/** Sends an error response. Clients of etcd 3.4 read the field `error`, and newer clients read `message`. */
export function answerError(
  response: ServerResponse,
  status: Status,
  httpStatus = httpStatusOf(status),
): void {
  const { code, message } = status;
  answerJson(response, httpStatus, JSON.stringify({ error: message, code, message }));
}

/** Formats the last line of a failed stream, with the fields of both etcd 3.4 and 3.6. */
export function streamError(status: Status): string {
  const { code, message } = status;
  const http = httpStatusOf(status);
  const error = { code, grpc_code: code, http_code: http, message, http_status: STATUS_CODES[http] };
  return `${JSON.stringify({ error })}\n`;
}
