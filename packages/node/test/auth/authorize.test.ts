import { expect } from "chai";
import { Op } from "@raftkv/protocol";
import { authorize, authorizeLeaseKeys, authorizeRead } from "../../dist/auth/authorize.js";
import { NOT_ROOT, NO_LOGIN } from "../../dist/auth/refusals.js";
import { ANN, NOBODY, ROOT, twoUsers } from "./two-users.js";
import { standIn } from "../support/stand-in.js";

// These functions return a refusal, or null if access is allowed. `twoUsers` fakes a user table with root and the
// ordinary user ann. `ROOT`, `ANN` and the anonymous `NOBODY` are logins.

/** Returns users who pass every check of keys except `denied`. */
function usersDenied(denied: string) {
  const denial = { code: "PERMISSION_DENIED", facts: { read: 1 }, key: Buffer.from("k") };
  const checks = ["toRead", "toReadKey", "toRun", "toReadStream"].map((check) => [
    check,
    () => (check === denied ? denial : null),
  ]);
  return twoUsers({ rights: Object.fromEntries(checks) });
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
    expect(authorize({ start: Buffer.of(), end: null }, ANN, usersDenied("toRead"))?.code).to.equal(
      "PERMISSION_DENIED",
    );
    expect(authorize({ compares: [], then: [], else: [] }, ANN, usersDenied("toRun"))?.code).to.equal(
      "PERMISSION_DENIED",
    );
  });
});

describe("authorizeRead", () => {
  for (const [name, fields, check] of [
    ["get", {}, "toReadKey"],
    ["keyTimeToLive", {}, "toReadKey"],
    ["range", {}, "toRead"],
    ["expiryList", { past: {} }, "toRead"],
    ["history", { query: {} }, "toRead"],
    ["undoCheck", { query: { revision: 0 } }, "toRead"],
    ["txn", {}, "toRun"],
    ["streamInfo", {}, "toReadStream"],
  ] as const)
    it(`needs a login and a permission for ${name}`, () => {
      const request = { op: Op[name], ...fields };
      expect(authorizeRead(standIn(request), ANN, usersDenied(check))?.code).to.equal("PERMISSION_DENIED");
      expect(authorizeRead(standIn(request), ANN, usersDenied("nothing"))).to.equal(null);
      expect(authorizeRead(standIn(request), NOBODY, twoUsers())).to.equal(NO_LOGIN);
      expect(authorizeRead(standIn(request), NOBODY, twoUsers({ enabled: false }))).to.equal(null);
    });

  it("leaves filtered replies and queries about users to the caller, and keeps usage for root", () => {
    for (const request of [{ op: Op.expiryList }, { op: Op.undoCheck, query: { revision: 1 } }])
      expect(authorizeRead(standIn(request), ANN, usersDenied("toRead"))).to.equal(null);
    expect(authorizeRead(standIn({ op: Op.authQuery }), NOBODY, twoUsers())).to.equal(null);
    expect(authorizeRead(standIn({ op: Op.usage }), ANN, twoUsers())).to.equal(NOT_ROOT);
  });
});

describe("authorizeLeaseKeys", () => {
  it("needs a login that may read every key", () => {
    const [own, other] = [Buffer.from("own"), Buffer.from("other")];
    const rights = { readable: new Set([own]) };
    expect(authorizeLeaseKeys([], null)).to.equal(NO_LOGIN);
    expect(authorizeLeaseKeys([own], standIn(rights))).to.equal(null);
    expect(authorizeLeaseKeys([own, other], standIn(rights))?.code).to.equal("PERMISSION_DENIED");
  });
});
