// `NativeDispatcher` passes each request of the native protocol to the part that serves it, and proposes the writes.
import { mock } from "node:test";
import { closeWithTest, stopClock, until } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import { singleKey } from "@raftkv/base";
import type { ClientRequest, SessionPlace } from "@raftkv/protocol";
import { expect } from "chai";
import { Authority } from "../../dist/auth/authority.js";
import { SPACE } from "../../dist/base/space-level.js";
import { Timings } from "../../dist/base/timings.js";
import type { ServingGroup } from "../../dist/group/serving.js";
import type { LogProposal } from "../../dist/group/writes/log-proposal.js";
import { NativeDispatcher } from "../../dist/native/dispatcher.js";
import { Watches } from "../../dist/service/watch/watches.js";
import { WriteAdmission } from "../../dist/service/writes/admission.js";
import { WriteBudget } from "../../dist/service/writes/write-budget.js";
import { commandLimits } from "../../dist/settings/limits/limits.js";
import { readsOptions } from "../support/reads-over.js";
import { HEAD, RecordingClient, deleteOf, putOf, txnOf } from "../support/request-values.js";
import { SILENT } from "../support/silent-logger.js";
import { NODE_OPTIONS, addUsers, openSoleLeader, soleLeader } from "../support/sole-leader.js";

const REQUEST_TIMEOUT_MS = 5_000;
const SESSION = { session: 3, answeredBelow: 0 };
const DELETE = { ...HEAD, ...deleteOf(singleKey(Buffer.from("k"))), op: Op.delete };

describe("NativeDispatcher", () => {
  const leader = soleLeader();
  const rethrow = (error: unknown) => {
    throw error;
  };

  function setUp(serving: ServingGroup | null = leader().serving) {
    const client = new RecordingClient();
    const proposals: LogProposal[] = [];
    const node = {
      serving: () => serving,
      whyNot: () => "starting",
      users: () => serving?.data?.replica.users ?? null,
      onFailed: rethrow,
    };
    const space = { level: SPACE.writes, shortage: "", bytesForDeletes: Infinity, spend() {} };
    const admission = new WriteAdmission({ ...node, budget: new WriteBudget(1e9), group: () => null, space });
    mock.method(admission, "admit", (proposal: LogProposal) => {
      proposals.push(proposal);
      client.told.push("proposed");
    });
    const dispatcher = new NativeDispatcher({
      ...readsOptions(node.serving, { requestTimeoutMs: REQUEST_TIMEOUT_MS }),
      ...node,
      admission,
      commandLimits: commandLimits(NODE_OPTIONS),
      timings: new Timings(),
      identity: () => expect.fail("no client says hello"),
      replay: () => null,
      authority: closeWithTest(
        new Authority({
          ...node,
          options: NODE_OPTIONS,
          logger: SILENT,
          memberHosts: () => [],
          isOpening: () => false,
          clusterId: () => "c",
        }),
      ),
      watches: new Watches({
        ...node,
        unsentBytesMax: 0,
        progressMs: 1_000,
        store: () => null,
        whyNot: () => null,
        onDenied() {},
      }),
    });
    /** Serves an anonymous client's request, and returns "answered", "proposed" or the code of the refusal. */
    function serve(request: ClientRequest, session: SessionPlace | null = null): Promise<string> {
      dispatcher.serve(request, session, client);
      return until("it is served", () => client.told.pop() ?? null);
    }
    return { proposals, serve };
  }

  it("serves a transaction as a read only if it writes nothing and has no session (F3)", async () => {
    const { serve } = setUp();
    expect(await serve(txnOf())).to.equal("answered");
    expect(await serve(txnOf(), SESSION)).to.equal("proposed");
    expect(await serve(txnOf({ then: [putOf("k")] }))).to.equal("proposed");
  });

  it("refuses a request that needs a session and has none", async () => {
    const { serve } = setUp();
    for (const request of [txnOf({ predecessor: 8 }), { ...HEAD, op: Op.sessionClose }]) {
      expect(await serve(request)).to.equal("INVALID_ARGUMENT");
      expect(await serve(request, SESSION)).to.equal("proposed");
    }
  });

  it("refuses a write while the node does not serve", async () => {
    expect(await setUp(null).serve(DELETE)).to.equal("UNAVAILABLE");
  });

  it("refuses an anonymous write only on the leader, since a follower's users may be outdated (A2)", async () => {
    const guarded = await openSoleLeader();
    await addUsers(guarded);
    const { serve } = setUp(guarded.serving);
    expect(await serve(DELETE)).to.equal("UNAUTHENTICATED");
    mock.getter(guarded.group, "leads", () => false);
    expect(await serve(DELETE)).to.equal("proposed");
  });

  it("gives a write the client's deadline, or else the node's timeout", async () => {
    const { proposals, serve } = setUp();
    stopClock();
    for (const deadlineMs of [70, 0]) await serve({ ...DELETE, deadlineMs });
    expect(proposals.map(({ expiresAtMs }) => expiresAtMs)).to.deep.equal([70, REQUEST_TIMEOUT_MS]);
  });
});
