import { Socket } from "node:net";
import { expect } from "chai";
import { TLSSocket } from "node:tls";
import { MEMBER_USER } from "@raftkv/fsm";
import { OwnLogin, loginOfOrigin, originOfSocket } from "../../dist/auth/login.js";
import { ANN, twoUsers, usersAfter } from "./two-users.js";

// A `Login` is the identity behind a request, and `numberIn` finds its user's number in a user table, or 0 for nobody.
// `OwnLogin` is the identity of the node's own writes.

// Returns the login of a TLS client whose certificate has the common name `CN`, and was verified if `authorized`.
function loginWith(CN: unknown, authorized = true) {
  const socket = new TLSSocket(new Socket());
  Object.assign(socket, { authorized, getPeerCertificate: () => ({ subject: { CN } }) });
  return loginOfOrigin(originOfSocket(socket, []));
}

describe("Login (A5)", () => {
  it("is the user whom a verified certificate names", () => {
    expect(loginWith("ann").numberIn(twoUsers())).to.equal(ANN.proven);
  });

  it("is nobody for an unverified, unknown or ambiguous name, and after a wrong password", () => {
    for (const login of [
      loginWith("ann", false),
      loginWith("bob"),
      loginWith(["ann", "root"]),
      loginWith("ann").anonymous(),
    ])
      expect(login.numberIn(twoUsers())).to.equal(0);
  });
});

describe("OwnLogin", () => {
  it("is anonymous until a user has been created", () => {
    const tables = [null, usersAfter(), twoUsers()];
    expect(tables.map((users) => new OwnLogin().numberIn(users))).to.deep.equal([0, 0, MEMBER_USER]);
  });
});
