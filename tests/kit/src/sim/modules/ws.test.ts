import * as realHttp from "node:http";
import type { AddressInfo } from "node:net";
import type { Duplex } from "node:stream";
import { expect } from "chai";
import * as realWs from "ws";
import { seeds } from "../../seed.js";
import { ADDRESS, runAlone } from "../alone.js";
import * as httpStandIn from "./http.js";
import * as standIn from "./ws.js";

type WebSocket = realWs.WebSocket;

interface Scenario {
  readonly dialed?: (client: WebSocket) => void;
  readonly opened?: (client: WebSocket) => void;
  readonly accepted?: (server: WebSocket) => void;
  /** Takes the server's socket in place of the upgrade. */
  readonly refuse?: (socket: Duplex) => void;
}

/** The lengths are those at which the encoding of a frame's length changes. */
const LENGTHS = [0, 125, 126, 65_535, 65_536];

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  "messages are echoed": {
    opened(client) {
      for (const length of LENGTHS) client.send(Buffer.alloc(length, length));
      client.on("message", (data: Buffer) => data.length === LENGTHS.at(-1) && client.close(1000, "done"));
    },
    accepted: (server) => server.on("message", (data: Buffer) => server.send(data)),
  },
  "a ping is answered": {
    opened: (client) => client.on("pong", () => client.close()).ping(Buffer.from("ping")),
  },
  "the server closes right after a message": {
    accepted(server) {
      server.send(Buffer.from("last"));
      server.close(1001, "going away");
      server.send(Buffer.from("too late"));
    },
  },
  "the client terminates": { opened: (client) => client.terminate() },
  "the server terminates": {
    opened: (client) => client.send(Buffer.from("hello")),
    accepted: (server) => server.on("message", () => server.terminate()),
  },
  "the client closes while it connects": { dialed: (client) => client.close(), refuse: () => undefined },
  "the server hangs up before the upgrade": { refuse: (socket) => socket.destroy() },
  "the server refuses the upgrade": {
    refuse: (socket) => socket.end("HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n"),
  },
};

/** Resolves with the events of one end, once that end has closed. */
function eventsOf(socket: WebSocket): Promise<unknown[]> {
  const seen: unknown[] = [];
  for (const name of ["message", "ping", "pong"])
    socket.on(name, (data: Buffer) => seen.push([name, data.length, data.toString("hex", 0, 4)]));
  for (const name of ["upgrade", "open"]) socket.on(name, () => seen.push([name, socket.readyState]));
  socket.on("error", ({ message }) => seen.push(["error", message]));
  socket.on("unexpected-response", (_request, { statusCode, statusMessage }) => {
    seen.push([statusCode, statusMessage]);
    socket.terminate();
  });
  return new Promise((resolve) => {
    socket.on("close", (code, reason) =>
      resolve([...seen, ["close", code, String(reason), socket.readyState]]),
    );
  });
}

async function play(
  http: typeof realHttp,
  ws: typeof realWs,
  host: string,
  scenario: Scenario,
): Promise<object> {
  const sockets = new ws.WebSocketServer({ noServer: true });
  const server = http.createServer();
  let ofServer: Promise<unknown[]> = Promise.resolve([]);
  server.on("upgrade", (request, socket, head) => {
    if (scenario.refuse !== undefined) return scenario.refuse(socket);
    sockets.handleUpgrade(request, socket, head, (accepted) => {
      ofServer = eventsOf(accepted);
      scenario.accepted?.(accepted);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, host, resolve));
  try {
    const client = new ws.WebSocket(`ws://${host}:${(server.address() as AddressInfo).port}/test`, {});
    const ofClient = eventsOf(client);
    client.on("open", () => scenario.opened?.(client));
    scenario.dialed?.(client);
    return { client: await ofClient, server: await ofServer, stillOpen: sockets.clients.size };
  } finally {
    server.close();
  }
}

describe("The simulated WebSocket emits the events of `ws`", () => {
  for (const [title, scenario] of Object.entries(SCENARIOS))
    it(`when ${title}`, async () => {
      const expected = await play(realHttp, realWs, "127.0.0.1", scenario);
      for (const seed of seeds(5)) {
        const seen = await runAlone(seed, () =>
          play(httpStandIn as never, standIn as never, ADDRESS, scenario),
        );
        expect(seen, `seed ${seed}`).to.deep.equal(expected);
      }
    });
});
