import { Socket } from "node:net";
import { expect } from "chai";
import { pino } from "pino";
import { ClientAddress } from "../../dist/net/client-address.js";

describe("the places for clients (C7)", () => {
  it("are not given to a socket that has closed, which would never give its place back", () => {
    const limits = { connections: 1, waitingConnections: 1, httpRequests: 1 };
    const address = new ClientAddress({ limits, logger: pino({ enabled: false }) } as never);
    expect([address.admit(new Socket().destroy()), address.connections]).to.deep.equal([false, 0]);
    expect([address.admit(new Socket()), address.connections]).to.deep.equal([true, 1]);
  });
});
