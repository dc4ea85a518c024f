import { Socket } from "node:net";
import { expect } from "chai";
import { stoppedClock } from "@raftkv/kit";
import { httpRefusal, httpStatusOf, httpUser } from "../../dist/auth/http-guard.js";
import { authorize } from "../../dist/auth/authorize.js";
import type { Login } from "../../dist/auth/login.js";
import type { AccessLevel } from "../../dist/auth/needs.js";
import {
  BEHIND,
  NOT_CURRENT,
  NOT_ROOT,
  NO_LOGIN,
  WRONG_PASSWORD,
  WRONG_TICKET,
} from "../../dist/auth/refusals.js";
import { ANN, NOBODY, ROOT, twoUsers } from "./two-users.js";
import type { HttpAuthority } from "../../dist/auth/http-guard.js";
import { optionsWith, requestWith } from "../support/plain-parts.js";

// `httpRefusal` returns why an HTTP request is refused, or null. `httpUser` returns its login or a refusal. Both ask
// the node's `Authority`, faked here, whose `users` are null without a store. `catchUp` updates the users from the
// leader, `isConfirmed` says that this worked, and `isAhead` that a ticket (a login token) is newer than they are.

/** The connection's certificate is ann's. Root has the ticket "good" and the password "a:b". */
function authorityWith(more = {}): HttpAuthority {
  const check = (login: Login, need: AccessLevel) => authorize(need, login, twoUsers());
  return {
    enabled: true,
    isConfirmed: true,
    isOpening: false,
    users: twoUsers,
    noUsers: () => BEHIND,
    authorize: check,
    refusalOf: check,
    catchUp: async () => null,
    isAhead: () => false,
    audit: { refused: () => undefined },
    ofSocket: () => ANN,
    ofTicket: (_base: Login, ticket: string) => (ticket === "good" ? ROOT : null),
    ofPassword: async (_base: Login, name: string, password: Buffer, isWanted: () => boolean) =>
      isWanted() && name === "root" && password.toString() === "a:b" ? ROOT : WRONG_PASSWORD,
    ...more,
  };
}

describe("httpRefusal (A1)", () => {
  const refusalOf = (path: string, authority = {}, options = {}) =>
    httpRefusal(
      requestWith(),
      new URL(path, "http://localhost"),
      authorityWith(authority),
      optionsWith(options),
    );

  it("keeps hashes and unlisted paths for root", async () => {
    for (const path of ["/v1/status?hash=true", "/unlisted"])
      expect(await refusalOf(path)).to.equal(NOT_ROOT);
    for (const path of ["/v1/status", "/health?hash=true"]) expect(await refusalOf(path)).to.equal(null);
    expect(await refusalOf("/unlisted", { enabled: false })).to.equal(null);
  });

  it("follows --status-access, also on a node without a store", async () => {
    const options = { statusAccess: "login" };
    expect(await refusalOf("/metrics", {}, options)).to.equal(null);
    expect(await refusalOf("/metrics", { ofSocket: () => NOBODY }, options)).to.equal(NO_LOGIN);
    expect(await refusalOf("/metrics", { users: () => null }, options)).to.equal(BEHIND);
    expect(await refusalOf("/health", { users: () => null }, options)).to.equal(null);
    expect(await refusalOf("/v1/clients", { users: () => null })).to.equal(null);
  });

  it("denies nothing for good while the node is behind (A2)", async () => {
    expect(await refusalOf("/v1/clients", { catchUp: async () => BEHIND })).to.equal(BEHIND);
  });
});

describe("httpUser", () => {
  const clock = stoppedClock();
  const userOf = (authorization?: string, authority = {}, socket = new Socket()) =>
    httpUser(
      requestWith({ headers: { authorization } }, socket),
      authorityWith(authority),
      optionsWith({ requestTimeoutMs: 600_000 }),
    );

  it("prefers the header to the certificate, and never falls back (A5)", async () => {
    expect(await userOf()).to.equal(ANN);
    expect(await userOf("bEARER good")).to.equal(ROOT);
    expect(await userOf(`Basic ${btoa("root:a:b")}`)).to.equal(ROOT);
    expect(await userOf(`Basic ${btoa("root:x")}`)).to.equal(WRONG_PASSWORD);
    expect(await userOf(`Basic ${btoa("root")}`)).to.equal(NO_LOGIN);
  });

  it("checks no password for a closed connection, and nothing without a store", async () => {
    expect(await userOf(`Basic ${btoa("root:a:b")}`, {}, new Socket().destroy())).to.equal(WRONG_PASSWORD);
    expect(await userOf("Bearer good", { users: () => null })).to.equal(BEHIND);
  });

  it("calls an unknown ticket wrong, unless it is newer than a node without a leader", async () => {
    const outdated = { isAhead: () => true, isConfirmed: false };
    expect(await userOf("Bearer new", outdated)).to.equal(NOT_CURRENT);
    expect(await userOf("Bearer good", outdated)).to.equal(ROOT);
    expect(await userOf("Bearer new", { isAhead: () => true })).to.equal(WRONG_TICKET);
    expect(await userOf("Bearer new", { isConfirmed: false })).to.equal(WRONG_TICKET);
  });

  it("ignores credentials while authentication is off, unless the leader has turned it on", async () => {
    expect(await userOf("Bearer good", { enabled: false })).to.equal(ANN);
    const lagging = {
      enabled: false,
      catchUp() {
        this.enabled = true;
      },
    };
    expect(await userOf("Bearer good", lagging)).to.equal(ROOT);
  });

  it("does not catch up for a request that it allows anyway", async () => {
    const catchUp = () => expect.fail("the request waits for the leader");
    expect(await userOf("Bearer good", { catchUp })).to.equal(ROOT);
    expect(await userOf(undefined, { catchUp, enabled: false })).to.equal(ANN);
  });

  it("allows a request whose permission arrives during a catch-up that times out (A2)", async () => {
    let denial: object | null = NO_LOGIN;
    async function catchUp() {
      denial = null;
      return BEHIND;
    }
    expect(await userOf(undefined, { authorize: () => denial, catchUp })).to.equal(ANN);
  });

  it("logs only a wrong ticket as refused (A6)", async () => {
    const logged: object[] = [];
    const audit = { refused: (_login: Login, refusal: object) => logged.push(refusal) };
    for (const header of ["Bearer good", "Bearer bad"]) await userOf(header, { audit });
    expect(logged).to.deep.equal([WRONG_TICKET]);
  });

  it("wants a password checked only until the request's time is up", async () => {
    const wanted: boolean[] = [];
    function ofPassword(_base: Login, _name: string, _password: Buffer, isWanted: () => boolean) {
      for (clock.nowMs of [600_000, 600_001]) wanted.push(isWanted());
      return ROOT;
    }
    await userOf(`Basic ${btoa("root:a:b")}`, { ofPassword });
    expect(wanted).to.deep.equal([true, false]);
  });
});

describe("httpStatusOf", () => {
  it("gives each refusal its HTTP status", () => {
    for (const [code, status] of [
      ["INVALID_ARGUMENT", 400],
      ["UNAUTHENTICATED", 401],
      ["LOGIN_FAILED", 401],
      ["PERMISSION_DENIED", 403],
      ["NOT_UPGRADED", 409],
      ["UNAVAILABLE", 503],
    ] as const)
      expect(httpStatusOf({ code, message: "" }), code).to.equal(status);
  });
});
