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

/**
 * Returns a handler that serves S3 requests from `objects`, without checking signatures. The caller must not change
 * `objects` afterwards.
 */
export function bucket(objects = new Map<string, string>()): Handler {
  /** A deleted key stays here, so that a large bucket is never sorted again. */
  const keys = [...objects.keys()].sort();
  return (request, response, body) => {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://mock");
    const key = pathname.split("/").slice(2).join("/");
    if (request.method === "PUT") {
      const at = firstAfter(keys, key);
      if (keys[at - 1] !== key) keys.splice(at, 0, key);
      objects.set(key, body);
    } else if (request.method === "DELETE") objects.delete(key);
    else if (request.method === "POST") {
      for (const [, name = ""] of body.matchAll(/<Key>(.*?)<\/Key>/g)) objects.delete(name);
      response.write("<DeleteResult></DeleteResult>");
    } else if (key === "") response.write(listing(keys, objects, searchParams));
    else if (objects.has(key)) response.write(objects.get(key), "latin1");
    else return refusal(404, "NoSuchKey")(request, response, body);
    response.end();
  };
}

function firstAfter(keys: readonly string[], key: string): number {
  let [low, high] = [0, keys.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((keys[middle] as string) <= key) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns one page of a listing. Its continuation token needs escaping, both in XML and in a URL. */
function listing(keys: readonly string[], objects: Map<string, string>, query: URLSearchParams): string {
  const prefix = query.get("prefix") ?? "";
  let last = query.get("continuation-token")?.replace("&+=", "") ?? query.get("start-after") ?? prefix;
  const items: string[] = [];
  for (let at = firstAfter(keys, last); items.length < 1000;) {
    const key = keys[at++];
    if (!key?.startsWith(prefix)) break;
    if (!objects.has(key)) continue;
    const folder = key.slice(0, key.indexOf("/", prefix.length) + 1);
    items.push(
      folder === ""
        ? `<Contents><Key>${key}</Key><LastModified>2026-01-01T00:00:00.000Z</LastModified><ETag>&quot;${"e".repeat(32)}&quot;</ETag><Size>${objects.get(key)?.length}</Size></Contents>`
        : `<CommonPrefixes><Prefix>${folder}</Prefix></CommonPrefixes>`,
    );
    last = folder === "" ? key : `${folder}~`;
    at = firstAfter(keys, last);
  }
  const next = `<IsTruncated>${items.length === 1000}</IsTruncated><NextContinuationToken>&amp;&#43;=${last}</NextContinuationToken>`;
  return `<ListBucketResult>${next}${items.join("")}</ListBucketResult>`;
}
