import { standIn, stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { nextTurn } from "@raftkv/base/timers";
import { ProtocolError } from "@raftkv/protocol";
import { decodeDataMessage } from "@raftkv/protocol/peer";
import type { VitalsMessage } from "@raftkv/protocol/peer";
import { InvariantViolation, serverId } from "raft-ts";
import { FIRST_GROUP } from "../../../dist/group/open-group.js";
import { VitalsExchange } from "../../../dist/service/vitals/vitals-exchange.js";
import { SILENT } from "../../support/silent-logger.js";

// `VitalsExchange` polls the other members for their "vitals", a report on their status and load. `gather(seconds)`
// asks all members, and `of(id)` asks one. Both wait 400 ms for an answer. `answer` replies in the name of b.

const B = serverId("B");
const report = (fields = {}) => ({
  status: { name: "b" },
  boundsMs: [],
  marks: [],
  members: [],
  samples: [],
  nowMs: Date.now(),
  wallMs: Date.now(),
  ...fields,
});

/** Builds the member a, which has applied index 1. Its peer b may be connected, and c has never started. */
function member(isConnected = true, more = {}) {
  const sent: VitalsMessage[] = [];
  const members = [
    { name: "a", serverId: "A" },
    { name: "b", serverId: B },
    { name: "c", serverId: null },
  ];
  const exchange = new VitalsExchange(
    standIn({
      formation: { record: { name: "a" }, members, member: (id: string) => (id === B ? members[1] : null) },
      peers: {
        accepted: {},
        reaches: () => isConnected,
        whyUnreachable: () => "down",
        send: (_to: string, _lane: string, bytes: Buffer) =>
          sent.push(decodeDataMessage(bytes) as VitalsMessage),
      },
      activity: { recent: () => ({ samples: [], marks: [] }), nowMs: 0 },
      authority: { forAnybody: () => "hidden" },
      ledger: { list: () => [] },
      logger: SILENT,
      space: {},
      clientCertificateEndMs: () => null,
      group: () => null,
      serving: () => null,
      whyNot: () => "forming",
      status: async () => ({ appliedIndex: 1 }),
      ...more,
    }),
  );
  const answer = (body: unknown, request = sent.at(-1)) =>
    exchange.received(B, {
      group: FIRST_GROUP,
      poll: request?.poll ?? 0,
      kind: "vitalsResponse",
      json: JSON.stringify(body),
    });
  return { answer, exchange, sent };
}

async function vitalsOfB(exchange: VitalsExchange) {
  const [, b] = await exchange.gather(0);
  return b?.state === "answered" ? b.vitals : null;
}

describe("VitalsExchange's polls", () => {
  const { pass } = stoppedClock();

  for (const [isConnected, state] of [
    [false, "unreachable"],
    [true, "late"],
  ] as const)
    it(`lists a silent member that is ${isConnected ? "" : "not "}connected as ${state}`, async () => {
      const all = member(isConnected).exchange.gather(0);
      pass(400);
      expect((await all).map((one) => one.state)).to.deep.equal(["answered", state, "unreachable"]);
    });

  it("asks for a whole number of seconds", () => {
    const { exchange, sent } = member();
    for (const [given, seconds] of [
      [1.2, 2],
      [-1, 0],
      [NaN, 0],
    ] as const) {
      void exchange.gather(given);
      expect(sent.pop()).to.include({ seconds });
    }
  });

  it("matches each answer with its request", async () => {
    const { answer, exchange, sent } = member();
    const all = Promise.all([vitalsOfB(exchange), vitalsOfB(exchange)]);
    answer(report({ memoryBytes: 1 }), sent[0]);
    pass(400);
    expect((await all).map((vitals) => vitals && vitals.memoryBytes)).to.deep.equal([1, null]);
  });

  it("hides a report's secrets, and dates its samples by its own clock (A3)", async () => {
    const { answer, exchange } = member();
    const asked = vitalsOfB(exchange);
    answer(
      report({
        whyNotServing: "key x is damaged",
        nowMs: Date.now() + 3_600_000,
        samples: [{ second: 3_700 }],
      }),
    );
    expect((await asked)?.whyNotServing).to.equal("hidden");
    // The peer's clock is 3,600 s ahead, so its second 3,700 is second 100 here.
    expect((await asked)?.samples[0]?.second).to.be.closeTo(100, 60);
  });

  it("says why it does not serve only while it does not", async () => {
    async function ownReasonWith(serving: object | null): Promise<unknown> {
      const { exchange } = member(false, { serving: () => serving, authority: { forAnybody: String } });
      const [own] = await exchange.gather(0);
      return own?.state === "answered" ? own.vitals.whyNotServing : "no answer";
    }
    expect(await ownReasonWith(null)).to.equal("forming");
    expect(await ownReasonWith({ log: { stats: () => ({ bytes: 1 }) } })).to.equal(null);
  });

  it("counts no store of a witness, or of a healing or failed member, as intact", async () => {
    for (const [status, indexes] of [
      [{}, [1, 2]],
      [{ witness: true }, [1]],
      [{ healing: "yes" }, [1]],
      [{ failure: {} }, [1]],
    ] as const) {
      const { answer, exchange } = member();
      const intact = exchange.intactStores();
      answer(report({ status: { name: "b", appliedIndex: 2, ...status } }));
      expect(await intact).to.deep.equal(indexes);
    }
  });

  it("collects valid lists of clients from the members with log format 8", async () => {
    expect(await member(false).exchange.clients()).to.deep.equal({ clients: [], missing: ["b", "c"] });
    const { answer, exchange, sent } = member();
    const loads = exchange.clients();
    expect(sent).to.have.length(1);
    for (const bad of ["text", [null]]) expect(() => answer(bad)).to.throw(ProtocolError);
    answer([{ name: "app" }]);
    expect(await loads).to.deep.equal({ clients: [{ name: "app" }], missing: ["c"] });
  });

  it("answers a request for its clients", async () => {
    const { exchange, sent } = member();
    exchange.received(B, { kind: "clientsRequest", group: FIRST_GROUP, poll: 4 });
    await nextTurn();
    expect(sent[0]).to.include({ poll: 4, json: "[]" });
  });

  it("fails the node only if its own report meets a bug", async () => {
    const failures: string[] = [];
    for (const error of [new Error("EMFILE"), new InvariantViolation("bug")]) {
      const { exchange } = member(true, {
        status: () => Promise.reject(error),
        onFailed: () => failures.push(error.message),
      });
      exchange.received(B, { kind: "vitalsRequest", group: FIRST_GROUP, poll: 4, seconds: 0 });
    }
    await nextTurn();
    expect(failures).to.deep.equal(["bug"]);
  });

  it("throws ProtocolError for a report that lacks any top-level field (C6)", () => {
    const { answer, exchange } = member();
    void exchange.gather(0);
    for (const field of Object.keys(report()))
      expect(() => answer(report({ [field]: undefined })), field).to.throw(ProtocolError);
    expect(() => answer(report())).not.to.throw();
  });
});
