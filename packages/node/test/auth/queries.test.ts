import { expect } from "chai";
import { answerQuery } from "../../dist/auth/queries.js";
import { NOT_ROOT, NO_LOGIN } from "../../dist/auth/refusals.js";
import { ANN, ROOT, twoUsers } from "./two-users.js";

// `answerQuery` answers a login's query about users and roles. `twoUsers` has root, and ann with the role "app".
describe("answerQuery", () => {
  const users = twoUsers();

  it("shows users their own account and roles, and not even whether others exist (A3)", () => {
    expect(answerQuery({ kind: "user", name: "ann" }, ANN, users)).to.have.nested.property(
      "users[0].name",
      "ann",
    );
    expect(answerQuery({ kind: "role", name: "app" }, ANN, users)).to.have.nested.property(
      "roles[0].name",
      "app",
    );
    for (const kind of ["user", "role"] as const)
      for (const name of ["root", "missing"])
        expect(answerQuery({ kind, name }, ANN, users)).to.equal(NOT_ROOT);
    expect(answerQuery({ kind: "users" }, undefined, users)).to.equal(NO_LOGIN);
  });

  it("lists users and roles for root in order, without secrets", () => {
    expect(answerQuery({ kind: "users" }, ROOT, users)).to.have.deep.property("users", [
      { name: "ann", roles: ["app"], hasPassword: false },
      { name: "root", roles: ["root"], hasPassword: true },
    ]);
    expect(answerQuery({ kind: "roles" }, ROOT, users)).to.have.nested.property("roles[0].name", "app");
  });

  it("tells root of a missing user or role", () => {
    expect(answerQuery({ kind: "user", name: "x" }, ROOT, users)).to.include({ code: "USER_NOT_FOUND" });
    expect(answerQuery({ kind: "role", name: "x" }, ROOT, users)).to.include({ code: "ROLE_NOT_FOUND" });
  });
});
