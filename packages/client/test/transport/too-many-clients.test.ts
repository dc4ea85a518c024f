import type { Socket } from "node:net";
import { expect } from "chai";
import { listening, refusedByAll, withFakeNodes } from "../support/help.js";

const FULL = "HTTP/1.1 503 Too Many Connections\r\nconnection: close\r\n\r\n";

describe("connect() to a node that has too many clients", () => {
  withFakeNodes();

  const cuts: Readonly<Record<string, (socket: Socket) => void>> = {
    "hangs up": (socket) => socket.end(),
    "resets the connection": (socket) => socket.resetAndDestroy(),
  };
  for (const [what, cut] of Object.entries(cuts)) {
    it(`reports the limit even if the node answers 503 only once and afterwards ${what}`, async () => {
      let tries = 0;
      const address = await listening((socket) => {
        socket.once("data", () => {
          tries += 1;
          if (tries === 1) socket.end(FULL);
          else cut(socket);
        });
      });
      const { message } = await refusedByAll({ endpoints: [address] }, 1_000);
      expect(tries, "it was cut").to.be.above(1);
      expect(message).to.include("its limit of clients").and.to.not.include("TLS");
    });
  }

  it("suggests the limit, not a TLS problem, if the node hangs up during the TLS handshake", async () => {
    const address = await listening((socket) => socket.once("data", () => socket.end()));
    const error = await refusedByAll({ endpoints: [`https://${address}`] }, 1_000);
    expect(error.message).to.include("too many clients").and.to.not.include("TLS");
  });
});
