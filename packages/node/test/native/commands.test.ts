import { expect } from "chai";
import { Op, leaseOfId } from "@raftkv/protocol";
import { commandOf, envelopeOf, isWrite, missingSessionMessage } from "../../dist/native/commands.js";
import { standIn } from "../support/stand-in.js";

// These functions turn a client's write into the command that goes into the log, and into its "envelope". The envelope
// has the session and the sequence number by which a retry is recognized, and the write that must precede this one.

describe("commandOf", () => {
  it("keeps a put's extra options, and adds none to a plain put", () => {
    const extra = { ttlMs: 500 };
    expect(commandOf(standIn({ op: Op.put, extra }))).to.include({ kind: "put", extra });
    expect(commandOf(standIn({ op: Op.put }))).not.to.have.property("extra");
  });

  it("grants a lease under the client's id only if it chose one", () => {
    const grant = { kind: "leaseGrant", ttlMs: 500 };
    expect(commandOf(standIn({ op: Op.leaseGrant, ttlMs: 500 }))).to.deep.equal(grant);
    expect(commandOf(standIn({ op: Op.leaseGrant, ttlMs: 500, id: 7n }))).to.deep.equal({
      ...grant,
      chosen: { id: 7n, lease: leaseOfId(7n) },
    });
  });
});

describe("envelopeOf (F3)", () => {
  const requestOf = (op: Op) => ({ op, requestId: 8, predecessor: 6 }) as never;
  const inSession = (op: Op) => envelopeOf(requestOf(op), { session: 3, answeredBelow: 5 });

  it("numbers a session's writes, and orders only transactions and appends", () => {
    expect(inSession(Op.put)).to.include({ session: 3, number: 8, answeredBelow: 5, predecessor: 0 });
    for (const op of [Op.txn, Op.append]) expect(inSession(op)).to.include({ number: 8, predecessor: 6 });
  });

  it("does not number the writes that renew or close the session", () => {
    for (const op of [Op.sessionKeepAlive, Op.sessionClose])
      expect(inSession(op)).to.include({ session: 3, number: 0 });
  });

  it("names no session if the frame has none, or for a lease's renewal or a new session", () => {
    const noSession = { session: 0, number: 0 };
    expect(envelopeOf(requestOf(Op.put), null)).to.include(noSession);
    for (const op of [Op.leaseKeepAlive, Op.sessionOpen]) expect(inSession(op)).to.include(noSession);
  });
});

describe("missingSessionMessage", () => {
  it("demands a session to renew or close one", () => {
    for (const op of [Op.sessionKeepAlive, Op.sessionClose])
      expect(missingSessionMessage(standIn({ op }))).to.include("needs a session");
    expect(missingSessionMessage(standIn({ op: Op.put }))).to.equal(null);
  });

  it("demands a session for a transaction or an append only if it has a predecessor", () => {
    for (const op of [Op.txn, Op.append]) {
      expect(missingSessionMessage(standIn({ op, predecessor: 6 }))).to.include("needs a session");
      expect(missingSessionMessage(standIn({ op, predecessor: 0 }))).to.equal(null);
    }
  });
});

describe("isWrite", () => {
  it("counts puts, appends and compactions as writes, but not gets and ranges", () => {
    for (const name of ["put", "append", "compact"] as const)
      expect(isWrite(standIn({ op: Op[name] })), name).to.equal(true);
    for (const name of ["get", "range"] as const)
      expect(isWrite(standIn({ op: Op[name] })), name).to.equal(false);
  });

  it("counts a transaction as a write only if a branch writes", () => {
    const txnWith = (kind: string) => ({ op: Op.txn, then: [], else: [{ kind }] }) as never;
    expect(isWrite(txnWith("put"))).to.equal(true);
    expect(isWrite(txnWith("get"))).to.equal(false);
  });

  it("counts the writes that manage sessions and leases", () => {
    for (const name of ["sessionOpen", "sessionKeepAlive", "leaseGrant", "leaseKeepAlive"] as const)
      expect(isWrite(standIn({ op: Op[name] })), name).to.equal(true);
  });
});
