// A node's fatal error decides its exit status, and whether the node may recover by giving up its log.
import { expect } from "chai";
import { EXIT, ListenError, exitCodeOf, isLogDamage } from "../../dist/base/errors.js";

describe("exitCodeOf", () => {
  it("takes a failed file operation for a storage failure", () => {
    expect(exitCodeOf({ code: "EIO", syscall: "write" })).to.equal(EXIT.storage);
  });

  it("takes a socket's error, or any unknown error, for a bug (C6)", () => {
    expect(exitCodeOf({ code: "ECONNRESET", syscall: "read" })).to.equal(EXIT.invariant);
    expect(exitCodeOf(new TypeError("not a function"))).to.equal(EXIT.invariant);
  });
});

describe("isLogDamage", () => {
  it("holds for a corrupt, outdated or missing log, and not for other failures", () => {
    for (const code of ["WAL_CORRUPT", "LOG_CORRUPT", "WAL_EPOCH", "DAMAGED"])
      expect(isLogDamage({ code }), code).to.equal(true);
    for (const code of ["STORE_CORRUPT", "WAL_LOCKED"]) expect(isLogDamage({ code }), code).to.equal(false);
  });
});

describe("ListenError", () => {
  it("says in plain words that a port is in use", () => {
    const cause = Object.assign(new Error("listen EADDRINUSE"), { code: "EADDRINUSE" });
    expect(new ListenError("host:1", cause).message).to.equal("cannot listen on host:1: the port is in use");
  });
});
