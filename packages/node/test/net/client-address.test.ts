import { Socket } from "node:net";
import { expect } from "chai";
import { pino } from "pino";
import { ClientAddress } from "../../dist/net/client-address.js";

describe("ClientAddress.admit (C7)", () => {
  it("gives no connection slot to a closed socket, which would never release it", () => {
    const limits = { connections: 1, waitingConnections: 1, httpRequests: 1 };
    const address = new ClientAddress({ limits, logger: pino({ enabled: false }) } as never);
    expect([address.admit(new Socket().destroy()), address.connections]).to.deep.equal([false, 0]);
    expect([address.admit(new Socket()), address.connections]).to.deep.equal([true, 1]);
  });
});
