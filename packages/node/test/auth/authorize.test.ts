import { expect } from "chai";
import { DEFAULT_LIMITS, Op, decodeClientFrame, encodeRequests } from "@raftkv/protocol";
import type { ClientRequest, KeyRange } from "@raftkv/protocol";
import { singleKey } from "@raftkv/base";
import { authorize, authorizeLeaseKeys, authorizeRead } from "../../dist/auth/authorize.js";
import { NOT_ROOT, NO_LOGIN } from "../../dist/auth/refusals.js";
import { KEY, REQUESTS, STREAM } from "./requests.js";
import { DATA } from "./support.js";
import { ANN, NOBODY, ROOT, twoUsers } from "./two-users.js";

// These functions return a refusal, or null if access is allowed. `ROOT`, `ANN` and the anonymous `NOBODY` are logins.

const annReads = (...ranges: KeyRange[]) =>
  twoUsers({ permissions: ranges.map((range) => ({ access: "read", range })) });

function requestOf(name: keyof typeof Op): ClientRequest {
  const { requests } = decodeClientFrame(encodeRequests([REQUESTS[name]], null), DEFAULT_LIMITS);
  return requests[0] ?? expect.fail(`${name} was refused`);
}

describe("authorize (A1)", () => {
  it("admits to each level only those who have it, while authentication is on", () => {
    for (const [need, refusals] of [
      ["anybody", [null, null, null]],
      ["login", [NO_LOGIN, null, null]],
      ["root", [NO_LOGIN, NOT_ROOT, null]],
    ] as const)
      expect([undefined, ANN, ROOT].map((login) => authorize(need, login, twoUsers()))).to.deep.equal(
        refusals,
      );
    expect(authorize("root", NOBODY, twoUsers({ enabled: false }))).to.equal(null);
  });

  it("checks the keys of a range and of a transaction", () => {
    const compare = { range: DATA, target: "version", relation: ">", operand: 0 } as const;
    for (const need of [DATA, { compares: [compare], then: [], else: [] }]) {
      expect(authorize(need, ANN, annReads(singleKey(KEY)))?.code).to.equal("PERMISSION_DENIED");
      expect(authorize(need, ANN, annReads(DATA))).to.equal(null);
    }
  });
});

describe("authorizeRead", () => {
  const head = { requestId: 1, deadlineMs: 0 };
  const span = { range: DATA, fromRevision: 0, toRevision: 0 };
  const requests: ClientRequest[] = [
    ...(["get", "keyTimeToLive", "range", "history", "txn", "streamInfo"] as const).map(requestOf),
    { ...head, op: Op.expiryList, after: null, past: { range: DATA, revision: 1 } },
    { ...head, op: Op.undoCheck, query: { ...span, revision: 0, by: null } },
  ];

  for (const request of requests)
    it(`needs a login and a permission on all that operation ${request.op} reads`, () => {
      const isOfOneKey = request.op === Op.get || request.op === Op.keyTimeToLive;
      const ofSingleKeys = authorizeRead(request, ANN, annReads(singleKey(KEY), singleKey(STREAM)));
      expect(ofSingleKeys?.code).to.equal(isOfOneKey ? undefined : "PERMISSION_DENIED");
      expect(authorizeRead(request, ANN, annReads())?.code).to.equal("PERMISSION_DENIED");
      expect(authorizeRead(request, ANN, annReads(DATA))).to.equal(null);
      expect(authorizeRead(request, NOBODY, twoUsers())).to.equal(NO_LOGIN);
      expect(authorizeRead(request, NOBODY, twoUsers({ enabled: false }))).to.equal(null);
    });

  it("leaves filtered replies and queries about users to the caller, and keeps usage for root", () => {
    for (const name of ["expiryList", "undoCheck"] as const)
      expect(authorizeRead(requestOf(name), ANN, twoUsers())).to.equal(null);
    expect(authorizeRead(requestOf("authQuery"), NOBODY, twoUsers())).to.equal(null);
    expect(authorizeRead(requestOf("usage"), ANN, twoUsers())).to.equal(NOT_ROOT);
  });
});

describe("authorizeLeaseKeys", () => {
  it("needs a login that may read every key", () => {
    const rights = annReads(singleKey(KEY)).rightsOf(ANN.proven);
    expect(authorizeLeaseKeys([], null)).to.equal(NO_LOGIN);
    expect(authorizeLeaseKeys([KEY], rights)).to.equal(null);
    expect(authorizeLeaseKeys([KEY, STREAM], rights)?.code).to.equal("PERMISSION_DENIED");
  });
});
