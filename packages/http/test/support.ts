import { once } from "node:events";
import { createServer } from "node:http";
import type { RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import type { Client } from "@raftkv/client";
import { closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { durableStreams } from "../dist/index.js";
import type { DurableStreams, DurableStreamsOptions } from "../dist/index.js";

export const TEXT = { "content-type": "text/plain" };
export const JSON_TYPE = { "content-type": "application/json" };
export const CLOSE = { "stream-closed": "true" };
export const APPEND_BYTES_MAX = 1024 * 1024;

type Fields = Record<string, string>;

/** Starts one node for the surrounding suite. The result's `client` has a namespace of its own in each test. */
export function oneNode(): { client: Client } {
  const current = {} as { client: Client };
  let root: Client;
  let tests = 0;
  before(async () => {
    const settings = { maxAppendBytes: APPEND_BYTES_MAX, maxAppendRecords: 100, maxRangeDeleteKeys: 200 };
    root = await (await startCluster({ nodes: 1, settings })).connect();
  });
  beforeEach(() => {
    current.client = root.namespace(`${(tests += 1)}/`);
  });
  return current;
}

/** A handler that is called without a socket. It is closed after the test. */
export class Site {
  readonly streams: DurableStreams;

  constructor(client: Client, options: Partial<DurableStreamsOptions> = {}) {
    this.streams = durableStreams(client, { authorize: () => true, ...options });
    closeWithTest(this.streams);
  }

  send(
    method: string,
    path: string,
    headers: Fields = {},
    body: string | Uint8Array | null = null,
  ): Promise<Response> {
    return this.streams.fetch(new Request(`http://localhost/${path}`, { method, headers, body }));
  }

  async status(...args: Parameters<Site["send"]>): Promise<number> {
    return (await this.send(...args)).status;
  }

  async text(path: string): Promise<string> {
    return (await this.send("GET", path)).text();
  }

  /** Starts to collect server-sent events, and resolves once the first bytes have arrived. */
  async follow(path: string, offset = "-1", headers: Fields = {}): Promise<Events> {
    const events = new Events(await this.send("GET", `${path}?live=sse&offset=${offset}`, headers));
    await until("the first event arrives", () => events.raw !== "");
    return events;
  }
}

/** Collects the server-sent events of a response in the background. */
export class Events {
  raw = "";
  hasEnded = false;

  constructor(response: Response) {
    void this.#collect(response);
  }

  /** Returns the payloads of the events of one type, as a browser would parse them. */
  payloads(type: string): string[] {
    const blocks = this.raw.replaceAll(/\r\n?/g, "\n").split("\n\n").slice(0, -1);
    return blocks
      .filter((block) => block.startsWith(`event: ${type}\n`))
      .map((block) => [...block.matchAll(/^data: ?(.*)$/gm)].map(([, line]) => line).join("\n"));
  }

  get text(): string {
    return this.payloads("data").join("");
  }

  async #collect({ body }: Response): Promise<void> {
    for await (const text of body?.pipeThrough(new TextDecoderStream()) ?? []) this.raw += text;
    this.hasEnded = true;
  }
}

export function offsetOf(response: Response): string {
  return response.headers.get("stream-next-offset") ?? "";
}

export async function failureOf(pending: Promise<Response>): Promise<string> {
  const response = await pending;
  return `${response.status} ${((await response.json()) as { error: { code: string } }).error.code}`;
}

/** Returns the headers of request number `seq` from a producer, a writer whose requests are applied exactly once. */
export function producer(epoch: number, seq: number): Fields {
  return { ...TEXT, "producer-id": "p", "producer-epoch": String(epoch), "producer-seq": String(seq) };
}

/** Serves `listener` on loopback until the test ends, and returns the port. */
export async function listen(listener: RequestListener): Promise<number> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  closeWithTest({ close: async () => server.close().closeAllConnections() });
  return (server.address() as AddressInfo).port;
}

/** Returns a client on which `replace` overrides methods. The override also applies to the client's namespaces. */
export function altered(
  client: Client,
  replace: (real: Client) => Partial<Record<keyof Client, unknown>>,
): Client {
  const own = {
    ...replace(client),
    namespace: (prefix: string) => altered(client.namespace(prefix), replace),
  };
  return new Proxy(client, {
    get(real, name: keyof Client) {
      const value: unknown = own[name] ?? real[name];
      return typeof value === "function" ? value.bind(real) : value;
    },
  });
}
