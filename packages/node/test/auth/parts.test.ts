// Unit tests of the parts of authentication, over a user table that contains only Ann.
import type { HeldHistory } from "@raftkv/store";
import { expect } from "chai";
import { unheldHistory } from "../support/watched-store.js";
import { pino } from "pino";
import type { User } from "@raftkv/fsm";
import { standIn, until } from "@raftkv/kit";
import { Op, expiryListReply } from "@raftkv/protocol";
import type { Change } from "@raftkv/store";
import { Audit } from "../../dist/auth/audit.js";
import { Authority } from "../../dist/auth/authority.js";
import { ANONYMOUS } from "../../dist/auth/login.js";
import { LoginQueue } from "../../dist/auth/passwords/login-queue.js";
import { Passwords } from "../../dist/auth/passwords/passwords.js";
import { hashWith, newSecret, newSetting } from "../../dist/auth/passwords/scrypt.js";
import { issueTicket, userOfTicket } from "../../dist/auth/tickets.js";
import { listingReply } from "../../dist/native/reads/listings.js";
import type { EventForm } from "../../dist/service/watch/watcher.js";
import { Watches } from "../../dist/service/watch/watches.js";
import type { WatchedStore } from "../../dist/service/watch/watches.js";
import { WATCH } from "./requests.js";
import { usersAfter, twoUsers } from "./two-users.js";

const RIGHT = Buffer.from("right");
const ANN: User = {
  name: "ann",
  id: 2,
  number: 2,
  roles: [],
  secret: newSecret(hashWith(newSetting(3), RIGHT)),
};
const USERS = usersAfter({ kind: "userAdd", name: ANN.name, secret: ANN.secret });

describe("hashWith (A7)", () => {
  it("agrees with the second test vector of RFC 7914", () => {
    const salt = Buffer.from("NaCl").toString("base64");
    const setting = `$scrypt$ln=10,r=8,p=16$${salt}$`;
    const digest = hashWith(setting, Buffer.from("password")).split("$")[4] ?? "";
    expect(Buffer.from(digest, "base64").toString("hex")).to.match(/^fdbabe1c9d3472007856e7190d01e9fe/);
  });
});

describe("Passwords.check (A7)", () => {
  /** `check` resolves with the user, with null for a wrong login, or with a refusal. */
  function setUp({ waitingMax }: { waitingMax: number }) {
    const hashed: { parameters: string | undefined; password: string }[] = [];
    const hash = (setting: string, password: Uint8Array): Promise<string> => {
      hashed.push({ parameters: setting.split("$")[2], password: Buffer.from(password).toString() });
      return Promise.resolve(hashWith(setting, password));
    };
    const passwords = new Passwords({ cost: 5, waitingMax, hasher: { hash, close: () => undefined } });
    const check = (name: string, password: string, { address = "a" } = {}) =>
      passwords.check(
        { address, name, isWanted: () => true },
        { password: Buffer.from(password), legacyForm: null },
        () => Promise.resolve(USERS),
      );
    return { hashed, check };
  }

  it("costs the same for an unknown user as for a real one", async () => {
    const { check, hashed } = setUp({ waitingMax: 10 });
    expect(await check("ann", "wrong")).to.equal(null);
    expect(await check("eve", "right")).to.equal(null);
    // Both hashes have the cost of Ann's secret, 3, although the configured cost is 5.
    expect(hashed).to.deep.equal([
      { parameters: "ln=3,r=8,p=3", password: "wrong" },
      { parameters: "ln=3,r=8,p=3", password: "right" },
    ]);
  });

  it("shares one hash among 50 logins of a user, which wait for few of a guesser's attempts", async () => {
    const { check, hashed } = setUp({ waitingMax: 100 });
    const guesses = Array.from({ length: 20 }, (_, at) =>
      check(`name ${at}`, "guess", { address: "guesser" }),
    );
    const logins = Array.from({ length: 50 }, () => check("ann", "right", { address: "good" }));
    expect(new Set(await Promise.all(logins))).to.deep.equal(new Set([ANN]));
    expect(hashed.length).to.be.at.most(5);
    expect(await check("ann", "wrong", { address: "good" })).to.equal(null);
    await Promise.all(guesses);
  });

  it("does not let a password that is known to be right skip a full queue", async () => {
    const { check } = setUp({ waitingMax: 1 });
    await check("ann", "right");
    const answers = await Promise.all(
      ["wrong", "wrong", "wrong", "right"].map((guess) => check("ann", guess)),
    );
    expect(answers.at(-1)).to.include({ code: "OVERLOADED" });
  });
});

describe("LoginQueue (A7)", () => {
  it("evicts from the longest queue when full, and treats an IPv6 /64 as one address", () => {
    const queue = new LoginQueue<{ address: string; name: string }>(3);
    for (const host of ["1", "2", "3"]) queue.add({ address: `2001:db8::${host}`, name: "x" });
    const evictedByOtherNetwork = queue.add({ address: "2001:db8:0:1::1", name: "x" });
    expect(evictedByOtherNetwork?.address).to.equal("2001:db8::3");
    const evictedByOtherName = queue.add({ address: "2001:db8::4", name: "y" });
    expect(evictedByOtherName?.address).to.equal("2001:db8::2");
    const order = [];
    for (let item = queue.take(); item !== null; item = queue.take()) {
      order.push(item.address);
      queue.passTurn(item);
    }
    expect(order).to.deep.equal(["2001:db8::1", "2001:db8:0:1::1", "2001:db8::4"]);
  });
});

describe("userOfTicket (A5)", () => {
  const CLUSTER_ID = "c";
  const EXPIRY_MS = 1_000;
  const TICKET_BYTES = 44;
  const ticket = issueTicket(ANN, CLUSTER_ID, EXPIRY_MS);
  const userOf = (shown: string, { clusterId = CLUSTER_ID, nowMs = 0 } = {}) =>
    userOfTicket(shown, USERS, clusterId, nowMs);

  it("accepts a ticket only before its expiry and in its own cluster", () => {
    expect(userOf(ticket, { nowMs: EXPIRY_MS - 1 })).to.deep.equal(ANN);
    expect(userOf(ticket, { nowMs: EXPIRY_MS })).to.equal(null);
    expect(userOf(ticket, { clusterId: "d" })).to.equal(null);
  });

  it("rejects an empty ticket, and one with any bit flipped", () => {
    expect(userOf("")).to.equal(null);
    for (let at = 0; at < TICKET_BYTES; at++)
      for (let bit = 0; bit < 8; bit++) {
        const damaged = Buffer.from(ticket, "base64url");
        damaged[at] = (damaged[at] ?? 0) ^ (1 << bit);
        expect(userOf(damaged.toString("base64url")), `byte ${at}, bit ${bit}`).to.equal(null);
      }
  });
});

describe("Audit (A6)", () => {
  function setUp() {
    const lines: string[] = [];
    const audit = new Audit(pino({}, { write: (line) => void lines.push(line) }), 60_000, () => USERS);
    return { audit, lines };
  }

  it("logs ten refusals and a count of the rest, and a user change without its password", () => {
    const { audit, lines } = setUp();
    for (let at = 0; at < 1_000; at++) audit.refused(ANONYMOUS, { code: "UNAUTHENTICATED", message: "no" });
    audit.changed(audit.actor(ANONYMOUS), { kind: "userAdd", name: "ann", password: RIGHT }, true);
    audit.close();
    expect(lines).to.have.lengthOf(10 + 2);
    expect(lines[10]).to.include('changed the users: userAdd \\"ann\\""');
    expect(lines[11]).to.include("990 more");
  });

  it("logs the key range that a role is granted", () => {
    const { audit, lines } = setUp();
    const permission = {
      access: "append",
      range: { start: Buffer.from("a"), end: Buffer.from("b") },
    } as const;
    audit.changed(audit.actor(ANONYMOUS), { kind: "roleAllow", name: "r", permission }, true);
    audit.close();
    expect(JSON.parse(lines.join())).to.include({
      msg: 'changed the users: roleAllow "r" append from "a" to "b"',
    });
  });
});

describe("listingReply for expiring keys (A2)", () => {
  it("omits keys that it reads after the user has lost the permission", async () => {
    // The first read finds more than a page of unreadable keys, so a second one follows, which finds "d".
    const firstPage = Array.from({ length: 1_002 }, () => ({ key: Buffer.from("e"), dueMs: 1 }));
    const secondPage = [{ key: Buffer.from("d"), dueMs: 2 }];
    let reads = 0;
    const expiring = {
      between: () => {
        reads += 1;
        return Promise.resolve({ keys: reads === 1 ? firstPage : secondPage });
      },
    };
    // The user may read "d" until the first read has begun.
    const mayReadD = { readable: { has: (key: Buffer) => key.toString() === "d" } };
    const mayReadNothing = { readable: { has: () => false } };
    const users = { enabled: true, rightsOf: () => (reads === 0 ? mayReadD : mayReadNothing) };
    const data = {
      group: { hasData: true, leads: true, logTimeMs: 0 },
      machine: { users, expiring, calendar: { skippedMs: 0 } },
    };
    const request = { op: Op.expiryList, requestId: 1, deadlineMs: 0, after: null } as const;
    const reply = await listingReply(request, standIn(data), undefined, standIn({ isWanted: () => true }));
    expect(reads).to.equal(2);
    expect(reply).to.deep.equal(expiryListReply(1, [], null));
  });
});

describe("a wrong password at a member without a leader (A5)", () => {
  it("gets UNAVAILABLE, not LOGIN_FAILED, if the leader appears only during the check", async () => {
    const group = {
      hasData: true,
      leader: null as object | null,
      read: ({ granted }: { granted: () => void }) => granted(),
    };
    // The password check looks the user up, so this stub makes the leader appear in the middle of the check.
    const named = (name: string): User | null => {
      group.leader = {};
      void authority.catchUp();
      return USERS.named(name);
    };
    const authority = new Authority(
      standIn({
        options: { logRepeatMs: 1_000, maxWaitingLogins: 1, passwordCost: 1, ticketTtlMs: 1_000 },
        logger: pino({ level: "silent" }),
        users: () => Object.assign(usersAfter(), { named, all: () => USERS.all() }),
        serving: () => ({ group }),
      }),
    );
    const logIn = () => authority.ofPassword(ANONYMOUS, ANN.name, Buffer.from("newer"), () => true);
    try {
      expect(await logIn()).to.include({ code: "UNAVAILABLE" });
      expect(await logIn(), "with a leader from the start").to.include({ code: "LOGIN_FAILED" });
    } finally {
      authority.close();
    }
  });
});

describe("Watches, when a user loses the permission (A2)", () => {
  const REVOKED_AT = 6;
  const changeAt = (revision: number): Change => ({
    kind: "put",
    key: Buffer.from("d/k"),
    revision,
    sub: 0,
    value: Buffer.of(),
    createRevision: 1,
    version: 1,
    lease: 0,
    previousRevision: 0,
  });

  /**
   * Begins a live watch and one that must catch up, and then takes their permission away in revision `REVOKED_AT`.
   * `told` collects the denials, and any event from that revision on.
   */
  function revokeUnderTwoWatches() {
    const mayRead = twoUsers({ enabled: false });
    const mayNotRead = twoUsers();
    let users = mayRead;
    const store = {
      revision: REVOKED_AT - 1,
      compactionFloor: 0,
      afterJump: (revision: number) => revision,
      holdHistory: (): HeldHistory => unheldHistory(store),
      get: () => expect.fail("no previous value is wanted"),
      onChanges: null as WatchedStore["onChanges"],
      changes: (from: number) =>
        Promise.resolve({ changes: [changeAt(from)], skipped: 0, nextRevision: from + 1 }),
    };
    const watches = new Watches({
      unsentBytesMax: 1_000,
      progressMs: 1_000,
      store: () => store,
      users: () => users,
      whyNot: () => null,
      onDenied: () => undefined,
      onFailed: (error) => expect.fail(String(error)),
    });
    const told: unknown[] = [];
    const form: EventForm<number> = {
      takesFloor: false,
      progress() {},
      compacted() {},
      eventOf: ({ revision }: Change) => revision,
      bytesOf: () => 1,
      tell: (revisions) => told.push(...revisions.filter((revision) => revision >= REVOKED_AT)),
      denied: () => told.push("denied"),
    };
    watches.applied();
    watches.begin({ ...WATCH, fromRevision: 0 }, { unsentBytes: 0 }, form);
    watches.begin({ ...WATCH, fromRevision: 2 }, { unsentBytes: 0 }, form);
    users = mayNotRead;
    store.revision = REVOKED_AT;
    return { store, watches, told };
  }

  it("sends no event from the same batch that revoked it, whether a watch is live or catching up", async () => {
    const { store, watches, told } = revokeUnderTwoWatches();
    store.onChanges?.([changeAt(REVOKED_AT)]);
    watches.applied();
    await until("no watch is behind", () => watches.behind === 0);
    expect(told).to.deep.equal(["denied", "denied"]);
  });

  it("sends no event from a snapshot that revoked it, whether a watch is live or catching up", async () => {
    const { watches, told } = revokeUnderTwoWatches();
    // A snapshot raises the store's revision without a call of `onChanges`.
    watches.applied();
    await until("no watch is behind", () => watches.behind === 0);
    expect(told).to.deep.equal(["denied", "denied"]);
  });
});
