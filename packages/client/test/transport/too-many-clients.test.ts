import type { Socket } from "node:net";
import { connect } from "@raftkv/client";
import { expect } from "chai";
import { cleanUp, failure, listening, until } from "../support/help.js";

const FULL = "HTTP/1.1 503 Too Many Connections\r\nconnection: close\r\n\r\n";

describe("a node that has too many clients", () => {
  afterEach(cleanUp);

  const cuts: Readonly<Record<string, (socket: Socket) => void>> = {
    "hangs up": (socket) => socket.end(),
    "resets the connection": (socket) => socket.resetAndDestroy(),
  };
  for (const [what, cut] of Object.entries(cuts)) {
    it(`is told as such, also when after saying so it only ${what}`, async () => {
      let tries = 0;
      const address = await listening((socket) => {
        socket.once("data", () => {
          tries += 1;
          if (tries === 1) socket.end(FULL);
          else cut(socket);
        });
      });
      const ended = failure(connect({ endpoints: [address], timeoutMs: 1_000 }), "UNAVAILABLE");
      await until("it was cut", () => tries > 1);
      expect((await ended).message)
        .to.include("as many clients as it takes")
        .and.to.not.include("TLS");
    });
  }

  it("and ends a connection before TLS is agreed on is not said to have something wrong with TLS", async () => {
    const address = await listening((socket) => socket.once("data", () => socket.end()));
    const error = await failure(
      connect({ endpoints: [`https://${address}`], timeoutMs: 1_000 }),
      "UNAVAILABLE",
    );
    expect(error.message).to.include("too many clients").and.to.not.include("TLS");
  });
});
