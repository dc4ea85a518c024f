import { stoppedClock } from "@raftkv/kit";
import { DEFAULT_LIMITS, Op, singleKey } from "@raftkv/protocol";
import type { SessionPlace } from "@raftkv/protocol";
import { expect } from "chai";
import { FIRST_GROUP } from "../../dist/group/open-group.js";
import type { ClientProposal } from "../../dist/group/writes/client-proposal.js";
import { NativeDispatcher } from "../../dist/native/dispatcher.js";
import { twoUsers } from "../auth/two-users.js";
import { standIn } from "../support/stand-in.js";

// `NativeDispatcher` passes each request of the native protocol to the part that serves it, and proposes the writes.

const REQUEST_TIMEOUT_MS = 5_000;
const SESSION = { session: 3, answeredBelow: 0 };
const DELETE = { op: Op.delete, range: singleKey(Buffer.from("k")), wantPrevious: false };
const READING_TXN = { op: Op.txn, compares: [], then: [], else: [], predecessor: 0 };
const WRITING_TXN = { ...READING_TXN, then: [{ ...DELETE, kind: "delete" }] };

function setUp({ isServing = true, leads = true, needsLogin = false } = {}) {
  const proposals: ClientProposal[] = [];
  let outcome = "";
  const servingGroup = { group: { leads }, data: { replica: { users: twoUsers({ enabled: needsLogin }) } } };
  const dispatcher = new NativeDispatcher(
    standIn({
      limits: DEFAULT_LIMITS,
      commandLimits: { keyBytesMax: 100, routesMax: 10 },
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
      timings: {},
      serving: () => (isServing ? servingGroup : null),
      whyNot: () => "starting",
      readPath: { serve: () => (outcome = "read") },
      admission: {
        admit(proposal: ClientProposal) {
          proposals.push(proposal);
          outcome = "proposed";
        },
      },
    }),
  );
  /** Serves an anonymous client's request, and returns "read", "proposed" or the code of the refusal. */
  function serve(request: object, session: SessionPlace | null = null): string {
    const requester = { refused: (_: number, { code }: { code: string }) => (outcome = code) };
    outcome = "";
    dispatcher.serve(standIn({ requestId: 9, deadlineMs: 0, ...request }), session, standIn(requester));
    return outcome;
  }
  return { proposals, serve };
}

describe("NativeDispatcher", () => {
  stoppedClock();

  it("serves a transaction as a read only if it writes nothing and has no session (F3)", () => {
    const { serve } = setUp();
    expect(serve(READING_TXN)).to.equal("read");
    expect(serve(READING_TXN, SESSION)).to.equal("proposed");
    expect(serve(WRITING_TXN)).to.equal("proposed");
  });

  it("refuses a request that needs a session and has none", () => {
    const { serve } = setUp();
    for (const request of [{ ...READING_TXN, predecessor: 8 }, { op: Op.sessionClose }]) {
      expect(serve(request)).to.equal("INVALID_ARGUMENT");
      expect(serve(request, SESSION)).to.equal("proposed");
    }
  });

  it("refuses a route to a group that the cluster does not have", () => {
    const routeTo = (groupId: number) => ({
      op: Op.catalogChange,
      expectedVersion: 1,
      routes: [{ routeId: 1, start: Buffer.alloc(0), end: null, groupId }],
    });
    const { serve } = setUp();
    expect(serve(routeTo(FIRST_GROUP))).to.equal("proposed");
    expect(serve(routeTo(FIRST_GROUP + 1))).to.equal("UNKNOWN_GROUP");
  });

  it("refuses a write while the node does not serve", () => {
    expect(setUp({ isServing: false }).serve(DELETE)).to.equal("UNAVAILABLE");
  });

  it("refuses an anonymous write only on the leader, since a follower's users may be outdated (A2)", () => {
    expect(setUp({ needsLogin: true }).serve(DELETE)).to.equal("UNAUTHENTICATED");
    expect(setUp({ needsLogin: true, leads: false }).serve(DELETE)).to.equal("proposed");
  });

  it("gives a write the client's deadline, or else the node's timeout", () => {
    const { proposals, serve } = setUp();
    serve({ ...DELETE, deadlineMs: 70 });
    serve(DELETE);
    expect(proposals.map(({ expiresAtMs }) => expiresAtMs)).to.deep.equal([70, REQUEST_TIMEOUT_MS]);
  });
});
