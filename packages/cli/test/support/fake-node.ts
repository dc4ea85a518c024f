import { createServer } from "node:http";
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { freePorts } from "@raftkv/node";

/** An HTTP server on a free loopback port, whose answers the test supplies. */
export interface FakeNode {
  readonly endpoint: string;
  close(): Promise<void>;
}

export async function fakeNode(
  answer: (request: IncomingMessage, response: ServerResponse) => void,
): Promise<FakeNode> {
  const server: Server = createServer(answer);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  return {
    endpoint: `127.0.0.1:${port}`,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

/** A status as a node gives it. */
export function statusOf(change: Readonly<Record<string, unknown>> = {}) {
  return {
    name: "n1",
    serverId: "s1",
    clusterId: "c1",
    pid: 4711,
    runId: "r1",
    version: "0.1.0",
    role: "leader",
    term: 3,
    leader: "n1",
    leaderClient: "127.0.0.1:7401",
    commitIndex: 12,
    appliedIndex: 11,
    lastIndex: 13,
    revision: 9,
    keys: 4,
    hash: "0123456789abcdef0123456789abcdef",
    fsmSyncMode: "nosync",
    uptimeSeconds: 5,
    members: [],
    ...change,
  };
}

export function answerJson(response: ServerResponse, status: number, value: unknown): void {
  response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(value));
}

/** Answers as a voter with this status does, at `/reached` too. `health` is the body of its `/health`. */
export function answerAs(status: ReturnType<typeof statusOf>, health: object = { status: "ok" }) {
  return ({ url = "" }: IncomingMessage, response: ServerResponse): void => {
    if (url.startsWith("/reached")) answerJson(response, 200, { condition: "voter", node: status });
    else answerJson(response, 200, url === "/health" ? health : status);
  };
}

/** Returns an address where nothing listens. Neither another test nor a listener on port 0 gets its port. */
export async function deadEndpoint(): Promise<string> {
  const [port = 0] = await freePorts(1);
  return `127.0.0.1:${port}`;
}
