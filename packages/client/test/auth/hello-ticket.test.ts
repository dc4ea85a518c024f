import { connect } from "@raftkv/client";
import { PATIENCE_MS } from "@raftkv/kit";
import {
  DEFAULT_LIMITS,
  HELLO_BYTES_MAX,
  Op,
  answerHello,
  decodeHello,
  encodeHello,
  getReply,
  loginReply,
} from "@raftkv/protocol";
import { expect } from "chai";
import { FakeNode, stopFakeNodes } from "../support/fake-node.js";

const IDENTITY = { clusterId: "c", nodeName: "n1", leader: null, limits: DEFAULT_LIMITS, members: [] };
const LOGIN = { enabled: true, user: "ann", ticket: "T", ttlMs: 3_600_000 };

describe("a login ticket in the hello, the first message of a connection", () => {
  afterEach(stopFakeNodes);

  /**
   * Cuts a logged-in client's connection, and returns the kind of proof in each login request that follows.
   * `takesTickets` says whether the node accepts the ticket in the hello.
   */
  async function loginsAfterCut(takesTickets: boolean): Promise<string[]> {
    const node = await FakeNode.start({
      answer: (hello) => answerHello(hello, IDENTITY, takesTickets && hello.ticket === LOGIN.ticket).bytes,
      script: ({ op, requestId }) =>
        op === Op.login ? loginReply(requestId, LOGIN) : getReply(requestId, 1, null),
    });
    const client = await connect({
      endpoints: [node.address],
      user: "ann",
      password: "pw",
      timeoutMs: PATIENCE_MS,
    });
    try {
      node.frames.length = 0;
      node.cut();
      await client.get("a", { consistency: "serializable" });
    } finally {
      await client.close();
    }
    return node.requests.flatMap((request) => (request.op === Op.login ? [request.proof.kind] : []));
  }

  it("makes a login request unnecessary after a reconnect", async () => {
    expect(await loginsAfterCut(true)).to.deep.equal([]);
  });

  it("is sent again in a login request if the node has not accepted it", async () => {
    expect(new Set(await loginsAfterCut(false))).to.deep.equal(new Set(["ticket"]));
  });

  it("is left out if a long client name leaves no room for it", () => {
    const hello = {
      versionMin: 1,
      versionMax: 3,
      clusterId: null,
      clientName: "n".repeat(HELLO_BYTES_MAX - 30),
    };
    expect(decodeHello(encodeHello({ ...hello, ticket: "t".repeat(59) }))).to.deep.equal(hello);
  });
});
