import { once } from "node:events";
import { createServer } from "node:http";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { closeWithTest } from "@raftkv/kit";

export type Handler = (request: IncomingMessage, response: ServerResponse, body: string) => void;

export interface Mock {
  readonly endpoint: string;
  readonly requests: IncomingMessage[];
  readonly sockets: Set<Socket>;
  handle: Handler;
}

/** Starts an HTTP server on loopback, which is closed with the test. */
export async function startMock(handle: Handler = bucket()): Promise<Mock> {
  const server = createServer((request, response) => {
    mock.requests.push(request);
    buffer(request).then(
      (body) => mock.handle(request, response, body.toString("latin1")),
      () => undefined,
    );
  });
  server.on("connection", (socket) => {
    mock.sockets.add(socket.on("close", () => mock.sockets.delete(socket)));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const mock: Mock = { endpoint, requests: [], sockets: new Set(), handle };
  closeWithTest({ close: () => server.close().closeAllConnections() });
  return mock;
}

export function refusal(status: number, code: string, more = ""): Handler {
  return (_, response) => response.writeHead(status).end(`<Error><Code>${code}</Code>${more}</Error>`);
}

/** Answers the four requests of a location from memory. It checks no signature. */
export function bucket(): Handler {
  const objects = new Map<string, string>();
  return (request, response, body) => {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://mock");
    const key = pathname.split("/").slice(2).join("/");
    if (request.method === "PUT") objects.set(key, body);
    else if (request.method === "POST") {
      for (const [, name = ""] of body.matchAll(/<Key>(.*?)<\/Key>/g)) objects.delete(name);
      response.write("<DeleteResult></DeleteResult>");
    } else if (key === "") response.write(listing([...objects.keys()], searchParams));
    else if (objects.has(key)) response.write(objects.get(key), "latin1");
    else return refusal(404, "NoSuchKey")(request, response, body);
    response.end();
  };
}

function listing(keys: string[], query: URLSearchParams): string {
  const [prefix, after] = [query.get("prefix") ?? "", query.get("start-after") ?? ""];
  // The token is a number, and it carries the start, as a real one does.
  const wanted = keys.filter((key) => key.startsWith(prefix)).sort();
  const from = Number(query.get("continuation-token") ?? wanted.filter((key) => key <= after).length);
  const items = wanted.slice(from, from + 1000).map((key) => {
    const slash = key.indexOf("/", prefix.length);
    return slash === -1
      ? `<Contents><Key>${key}</Key></Contents>`
      : `<CommonPrefixes><Prefix>${key.slice(0, slash + 1)}</Prefix></CommonPrefixes>`;
  });
  const next = `<IsTruncated>${from + 1000 < wanted.length}</IsTruncated><NextContinuationToken>${from + 1000}</NextContinuationToken>`;
  return `<ListBucketResult>${next}${items.join("")}</ListBucketResult>`;
}
