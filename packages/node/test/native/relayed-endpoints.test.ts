import type { IncomingMessage, ServerResponse } from "node:http";
import { until } from "@raftkv/kit";
import { expect } from "chai";
import { RelayedEndpoints } from "../../dist/native/relayed-endpoints.js";
import { FakeSocket } from "./fake-socket.js";

// `RelayedEndpoints` serves one HTTP request for a "page", such as `/health`, through an upgraded connection.

/** Opens a connection. `served` lists the pages that the node was asked for. */
function setUp({ hasCapacity = true } = {}) {
  const served: unknown[] = [];
  const address = {
    limits: { handshakeMs: 60_000 },
    admit: () => hasCapacity,
    serveHttp({ url }: IncomingMessage, response: ServerResponse) {
      served.push(url);
      response.end();
    },
  };
  const socket = new FakeSocket();
  new RelayedEndpoints(address, { vouch() {} }).serve(socket, {
    address: "127.0.0.1",
    port: 1,
    commonName: null,
    isMember: false,
    isCertified: false,
  });
  /** Sends the requests at once, and waits for the end of the connection. */
  async function get(...paths: string[]): Promise<void> {
    socket.push(paths.map((path) => `GET ${path} HTTP/1.1\r\nhost: node\r\n\r\n`).join(""));
    await until("the connection ends", () => socket.writableEnded || socket.destroyed);
  }
  return { get, served, socket };
}

describe("RelayedEndpoints (C13)", () => {
  it("serves only the first request of a connection", async () => {
    const { get, served } = setUp();
    await get("/v1/status?hash=true", "/health");
    expect(served).to.deep.equal(["/v1/status?hash=true"]);
  });

  it("does not serve the console", async () => {
    const { get, served, socket } = setUp();
    await get("/console");
    expect(socket.text).to.include("HTTP/1.1 404");
    expect(served).to.deep.equal([]);
  });

  it("closes the connection if the node has too many clients (C7)", () => {
    expect(setUp({ hasCapacity: false }).socket).to.include({ destroyed: true, text: "" });
  });
});
