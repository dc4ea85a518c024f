import type { CommandResult } from "@raftkv/fsm";
import { standIn } from "@raftkv/kit";
import { expect } from "chai";
import { Scheduler } from "../../dist/scheduling/scheduler.js";
import { nextTurn } from "@raftkv/base/timers";
import { Op, REPLY_ERROR } from "@raftkv/protocol";
import { ClientState, Connection } from "../../dist/service/connection.js";
import type { RequestCall, WriteCall } from "../../dist/service/forward/call.js";
import type { PathRead } from "../../dist/service/reads/read-path.js";
import { KeptBytes } from "../../dist/scheduling/kept-bytes.js";
import { Holders } from "../../dist/service/holders/holders.js";
import { LoadLedger } from "../../dist/service/vitals/load-ledger.js";
import { ANN, twoUsers } from "../auth/two-users.js";
import { listReply } from "../support/forwarding-member.js";
import { refusedWith } from "../support/request-values.js";
import { put } from "../support/service-calls.js";
import { watchWith } from "../support/watch-values.js";

// `Connection` executes one client's requests with the permissions of its login. The fakes collect started `writes` and
// `reads` without running them. "failed" is counted in the traffic
// statistics.

/** Connects the user ann. `takeActions` returns what the node's parts and the client have seen since its last call. */
function connect({
  isServing = true,
  prepared = put("k"),
}: { isServing?: boolean; hasCapacity?: boolean; prepared?: object } = {}) {
  const actions: string[] = [];
  const note = (action: string) => () => void actions.push(action);
  const writes: WriteCall[] = [];
  const forwarded: RequestCall[] = [];
  const reads: PathRead[] = [];
  const audited: string[] = [];
  const audit = {
    actor() {},
    applied() {},
    refused: () => audited.push("refused"),
    changed: (_actor: unknown, _change: unknown, isCertain: boolean) =>
      audited.push(isCertain ? "changed" : "perhaps changed"),
  };
  const options = {
    authority: { enabled: true, users: twoUsers, audit, prepare: () => prepared },
    budget: { reserve: (call: WriteCall) => writes.push(call), give() {} },
    commandLimits: { keyBytesMax: 5, valueBytesMax: 5 },
    forwarder: {
      add(call: RequestCall) {
        forwarded.push(call);
        actions.push("forward");
      },
      answered: { revision: 3, whenApplied: note("await own writes") },
    },
    readPath: { serve: (read: PathRead) => reads.push(read) },
    watches: {
      publishedRevision: 3,
      denialOf: () => null,
      whyNot: () => null,
      whyNoRoom: () => null,
      begin: () => ({}),
      cancel() {},
    },
    limits: { watchesPerConnection: 1 },
    scheduler: new Scheduler({ requests: 1, bytes: 1 }),
    holders: new Holders({
      address: standIn({ kept: new KeptBytes(0) }),
      machine: () => null,
      store: () => null,
    }),
    ledger: new LoadLedger("a", () => null),
    timings: { write: { observe() {} } },
    traffic: { served: (kind: string) => actions.push(kind) },
    serving: () => (isServing ? { store: null } : null),
    whyNot: () => "forming",
  };
  const client = new ClientState(standIn(options), {
    kept: new KeptBytes(0).account(),
    unsentBytes: 0,
    onFull() {},
  });
  const connection = new Connection(client, ANN);
  return {
    audited,
    client,
    connection,
    forwarded,
    reads,
    writes,
    takeActions: () => actions.splice(0).join(", "),
    write: (key = "k") =>
      connection.write(put(key), 0, { done() {}, refused: ({ code }) => actions.push(code) }),
    read: (fields = {}) =>
      connection.query<null>({
        linearizable: true,
        deadlineMs: 0,
        isLarge: false,
        run: () => null,
        send: () => 0,
        refused() {},
        ...fields,
      }),
    ask: () =>
      connection.askLeader([1, Op.memberList, 0], (reply) =>
        actions.push(reply.op === REPLY_ERROR ? reply.code : "reply"),
      ),
    watch: () => connection.watches({ unsentBytes: 0, tell() {}, compacted() {} }).open(1, watchWith()),
  };
}

describe("Connection", () => {
  it("starts requests only when the client's admission has room (C5)", () => {
    const { ask, client, takeActions, read, reads, write, writes } = connect();
    while (client.admission.tryStart(0, 0));
    for (const request of [write, read, ask]) request();
    expect(writes).to.have.length(0);
    expect(reads).to.have.length(0);
    expect(takeActions()).to.equal("");
    client.admission.ended(10, 0);
    expect(writes).to.have.length(1);
    expect(reads).to.have.length(1);
    expect(takeActions()).to.equal("forward");
  });

  it("takes no requests once it is closed", () => {
    const { ask, connection, takeActions, read, reads, watch, write, writes } = connect();
    connection.close();
    connection.close();
    for (const request of [write, read, ask]) request();
    expect(writes).to.have.length(0);
    expect(reads).to.have.length(0);
    expect(takeActions()).to.equal("");
    expect(watch()).to.include({ code: "UNAVAILABLE" });
  });

  it("does not forward a write whose client left while it waited for the budget", () => {
    const { connection, takeActions, write, writes } = connect();
    write();
    connection.close();
    writes[0]?.proceed();
    expect(takeActions()).to.equal("failed, UNAVAILABLE");
  });

  it("refuses a write beyond the limits, and counts it as failed", () => {
    const { takeActions, write } = connect();
    write("too long");
    expect(takeActions()).to.equal("failed, TOO_LARGE");
  });

  it("refuses the leader's calls while the node does not serve", () => {
    const { ask, audited, takeActions, write } = connect({ isServing: false });
    for (const request of [write, ask]) {
      request();
      expect(takeActions()).to.equal("failed, UNAVAILABLE");
      expect(audited.pop()).to.equal("refused");
    }
  });

  it("makes a serializable read wait for the acknowledged writes (C10)", () => {
    const { takeActions, read, reads } = connect();
    read({ linearizable: false });
    expect(reads).to.have.length(0);
    expect(takeActions()).to.equal("await own writes");
  });

  it("keeps a read for root unless it names what it needs (A2)", () => {
    const { read, reads } = connect();
    read();
    read({ needs: "login" });
    const denialsForAnn = reads.map((one) => one.denial(twoUsers())?.code);
    expect(denialsForAnn).to.deep.equal(["PERMISSION_DENIED", undefined]);
  });

  it("limits the watches of all its groups together (C7)", () => {
    const { watch } = connect();
    // An accepted watch returns the current revision. Each `watch()` opens a new group of watches.
    expect(watch()).to.equal(3);
    expect(watch()).to.include({ code: "TOO_LARGE", limit: 1 });
  });

  it("counts the leader's reply as a read, and audits no refusal", () => {
    const { ask, audited, forwarded, takeActions } = connect();
    ask();
    forwarded[0]?.succeed(listReply(1));
    expect(takeActions()).to.equal("forward, read, reply");
    expect(audited).to.deep.equal([]);
  });

  it("audits a query of the users only if it is refused", async () => {
    for (const { view, expected } of [
      { view: { users: [] }, expected: [] },
      { view: { code: "PERMISSION_DENIED" }, expected: ["refused"] },
    ]) {
      const { audited, connection, reads } = connect();
      const querying = connection.queryAuth({ kind: "users" });
      reads[0]?.send(view);
      expect(await querying).to.equal(view);
      expect(audited).to.deep.equal(expected);
    }
  });

  describe("changeAuth", () => {
    /** Changes the users with a write whose result in the log is `result`. */
    async function changeWithResult(result: CommandResult) {
      const { audited, connection, writes } = connect();
      const changing = connection.changeAuth({ kind: "disable" });
      await nextTurn();
      writes[0]?.succeed(result);
      return { audited, outcome: await changing };
    }

    it("audits a change that the user may not make, and writes nothing (A2)", async () => {
      const denial = { code: "PERMISSION_DENIED", message: "only root may" };
      const { audited, connection, writes } = connect({ prepared: denial });
      expect(await connection.changeAuth({ kind: "disable" })).to.equal(denial);
      expect(audited).to.deep.equal(["refused"]);
      expect(writes).to.deep.equal([]);
    });

    it("audits a change that was applied", async () => {
      const { audited, outcome } = await changeWithResult({ kind: "authChange", authRevision: 2 });
      expect(outcome).to.have.property("authRevision");
      expect(audited).to.deep.equal(["changed"]);
    });

    it("audits a change with an unknown outcome as uncertain", async () => {
      const { audited, outcome } = await changeWithResult(refusedWith("OUTCOME_UNKNOWN"));
      expect(outcome).to.have.property("message");
      expect(audited).to.deep.equal(["perhaps changed"]);
    });

    it("does not audit a change that was refused for overload", async () => {
      const { audited, outcome } = await changeWithResult(refusedWith("OVERLOADED"));
      expect(outcome).to.have.property("message");
      expect(audited).to.deep.equal([]);
    });
  });
});
