import type {
  ClientHttp2Session,
  ClientHttp2Stream,
  IncomingHttpHeaders,
  OutgoingHttpHeaders,
} from "node:http2";
import { decode, encode } from "@raftkv/etcd";
import type { Init, Method } from "@raftkv/etcd";

export interface Outcome<Response> {
  readonly code: number;
  readonly message: string;
  readonly responses: Response[];
}

/** Adds gRPC's message prefix: the compression flag and a 4-byte length. */
export function prefixed(bytes: Buffer, flag = 0): Buffer {
  const prefix = Buffer.of(flag, 0, 0, 0, 0);
  prefix.writeUInt32BE(bytes.length, 1);
  return Buffer.concat([prefix, bytes]);
}

export function begin(
  session: ClientHttp2Session,
  { path }: Method,
  headers: OutgoingHttpHeaders = {},
): ClientHttp2Stream {
  const grpc = { ":method": "POST", ":path": path, "content-type": "application/grpc", te: "trailers" };
  return session.request({ ...grpc, ...headers }).on("error", () => undefined);
}

/** Reads a stream to its end. The code is NaN if no status came. */
export async function outcomeOf<Response>(
  stream: ClientHttp2Stream,
  method: Method<unknown, Response>,
): Promise<Outcome<Response>> {
  const headers: IncomingHttpHeaders = {};
  const chunks: Buffer[] = [];
  for (const event of ["response", "trailers"]) stream.on(event, (more) => Object.assign(headers, more));
  stream.on("data", (chunk: Buffer) => chunks.push(chunk));
  await new Promise((resolve) => stream.once("close", resolve).once("end", resolve));
  const responses: Response[] = [];
  for (let body = Buffer.concat(chunks); body.length > 0; body = body.subarray(5 + body.readUInt32BE(1)))
    responses.push(decode(method.response, body.subarray(5, 5 + body.readUInt32BE(1))));
  const message = decodeURIComponent(String(headers["grpc-message"] ?? ""));
  return { code: Number(headers["grpc-status"]), message, responses };
}

/** Makes a call and reads its outcome. A `Buffer` as the request is sent unchanged as the whole body. */
export function call<Request, Response>(
  session: ClientHttp2Session,
  method: Method<Request, Response>,
  request: NoInfer<Init<Request>> | Buffer,
  headers: OutgoingHttpHeaders = {},
): Promise<Outcome<Response>> {
  const stream = begin(session, method, headers);
  stream.end(Buffer.isBuffer(request) ? request : prefixed(encode(method.request, request)));
  return outcomeOf(stream, method);
}
