// Unit tests of the parts of authentication, over a fake user table that contains only Ann.
import { expect } from "chai";
import { pino } from "pino";
import type { User, UsersView } from "@raftkv/fsm";
import { until } from "@raftkv/kit";
import { Op, expiryListReply } from "@raftkv/protocol";
import type { Change } from "@raftkv/store";
import { Audit } from "../../dist/auth/audit.js";
import { Authority } from "../../dist/auth/authority.js";
import { checkSettings, validateChange } from "../../dist/auth/changes.js";
import type { ChangeContext } from "../../dist/auth/changes.js";
import { httpLogin } from "../../dist/auth/http-guard.js";
import { ANONYMOUS } from "../../dist/auth/login.js";
import { FairQueue } from "../../dist/auth/passwords/fair-queue.js";
import { Passwords } from "../../dist/auth/passwords/passwords.js";
import { hashWith, newSecret, newSetting } from "../../dist/auth/passwords/scrypt.js";
import { NOT_CURRENT, WRONG_TICKET } from "../../dist/auth/refusals.js";
import { issueTicket, userOfTicket } from "../../dist/auth/tickets.js";
import { listingReply } from "../../dist/native/reads/listings.js";
import type { EventForm } from "../../dist/service/watch/watcher.js";
import { Watches } from "../../dist/service/watch/watches.js";
import type { WatchedStore } from "../../dist/service/watch/watches.js";
import { WATCH } from "./requests.js";

const RIGHT = Buffer.from("right");
const ANN: User = {
  name: "ann",
  id: 2,
  number: 2,
  roles: [],
  secret: newSecret(hashWith(newSetting(3), RIGHT)),
};
const USERS = {
  enabled: true,
  named: (name: string) => (name === ANN.name ? ANN : null),
  numbered: (number: number) => (number === ANN.number ? ANN : null),
  all: () => [ANN],
} as unknown as UsersView;

describe("password checks (A7)", () => {
  // `hashed` records each hash that is computed, as its scrypt parameters followed by the password.
  const checking = (waitingMax: number) => {
    const hashed: string[] = [];
    const hash = (setting: string, password: Uint8Array): Promise<string> => {
      hashed.push(`${setting.split("$")[2]} ${Buffer.from(password).toString()}`);
      return Promise.resolve(hashWith(setting, password));
    };
    const passwords = new Passwords({ cost: 5, waitingMax, hasher: { hash, close: () => undefined } });
    const check = (address: string, name: string, password: string) =>
      passwords.check(
        { address, name, isWanted: () => true },
        { password: Buffer.from(password), legacyForm: null },
        () => Promise.resolve(USERS),
      );
    return { hashed, check };
  };

  it("hash as in the second test vector of RFC 7914", () => {
    const hash = hashWith(
      `$scrypt$ln=10,r=8,p=16$${Buffer.from("NaCl").toString("base64")}$`,
      Buffer.from("password"),
    );
    expect(Buffer.from(hash.split("$")[4] ?? "", "base64").toString("hex")).to.match(
      /^fdbabe1c9d3472007856e7190d01e9fe/,
    );
  });

  it("cost the same for an unknown user as for a real one", async () => {
    const { check, hashed } = checking(10);
    expect([await check("a", "ann", "wrong"), await check("a", "eve", "right")]).to.deep.equal([null, null]);
    expect(hashed).to.deep.equal(["ln=3,r=8,p=3 wrong", "ln=3,r=8,p=3 right"]);
  });

  it("share one hash among 50 logins of a user, which wait for few of a guesser's attempts", async () => {
    const { check, hashed } = checking(100);
    const guesses = Array.from({ length: 20 }, (_, at) => check("guesser", `name ${at}`, "guess"));
    const crowd = await Promise.all(Array.from({ length: 50 }, () => check("good", "ann", "right")));
    expect(new Set(crowd)).to.deep.equal(new Set([ANN]));
    expect(hashed.length).to.be.at.most(5);
    expect(await check("good", "ann", "wrong")).to.equal(null);
    await Promise.all(guesses);
  });

  it("do not let a password that is known to be right skip a full queue", async () => {
    const { check } = checking(1);
    await check("a", "ann", "right");
    const answers = await Promise.all(
      ["wrong", "wrong", "wrong", "right"].map((guess) => check("a", "ann", guess)),
    );
    expect(answers.at(-1)).to.include({ code: "OVERLOADED" });
  });

  // `add` returns the item that it has evicted.
  it("evict from the longest queue when full, and treat an IPv6 /64 as one address", () => {
    const queue = new FairQueue<{ address: string; name: string }>(3);
    for (const host of ["1", "2", "3"]) queue.add({ address: `2001:db8::${host}`, name: "x" });
    expect(queue.add({ address: "2001:db8:0:1::1", name: "x" })?.address).to.equal("2001:db8::3");
    expect(queue.add({ address: "2001:db8::4", name: "y" })?.address).to.equal("2001:db8::2");
    const order = [];
    for (let item = queue.take(); item !== null; item = queue.take()) {
      order.push(item.address);
      queue.passTurn(item);
    }
    expect(order).to.deep.equal(["2001:db8::1", "2001:db8:0:1::1", "2001:db8::4"]);
  });
});

describe("a ticket (A5)", () => {
  // A ticket has 44 bytes. "c" and "d" are cluster ids, and the last argument is the expiry or the current time.
  it("is valid only before its expiry, in its own cluster, and with every bit intact", () => {
    const ticket = issueTicket(ANN, "c", 1_000);
    expect(userOfTicket(ticket, USERS, "c", 999)).to.equal(ANN);
    expect([
      userOfTicket(ticket, USERS, "c", 1_000),
      userOfTicket(ticket, USERS, "d", 0),
      userOfTicket("", USERS, "c", 0),
    ]).to.deep.equal([null, null, null]);
    for (let bit = 0; bit < 44 * 8; bit++) {
      const bytes = Buffer.from(ticket, "base64url");
      bytes[bit >> 3] = (bytes[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      expect(userOfTicket(bytes.toString("base64url"), USERS, "c", 0), `bit ${bit}`).to.equal(null);
    }
  });

  it("for an unknown user is rejected over HTTP only once a leader has confirmed the user table", async () => {
    const answerAt = (isConfirmed: boolean) => {
      const authority = {
        enabled: true,
        isConfirmed,
        isAhead: () => true,
        ofSocket: () => ANONYMOUS,
        ofTicket: () => Promise.resolve(null),
        audit: { refused: () => undefined },
      };
      const request = { headers: { authorization: "Bearer ticket" } };
      return httpLogin(request as never, authority as never, { requestTimeoutMs: 1 } as never);
    };
    expect([await answerAt(true), await answerAt(false)]).to.deep.equal([WRONG_TICKET, NOT_CURRENT]);
  });
});

describe("Audit (A6)", () => {
  it("logs ten refusals and a count of the rest, and a user change without its password", () => {
    const lines: string[] = [];
    const audit = new Audit(pino({}, { write: (line) => void lines.push(line) }), 60_000, () => USERS);
    for (let at = 0; at < 1_000; at++) audit.refused(ANONYMOUS, { code: "UNAUTHENTICATED", message: "no" });
    audit.changed(audit.actor(ANONYMOUS), { kind: "userAdd", name: "ann", password: RIGHT }, true);
    audit.close();
    expect(lines).to.have.lengthOf(12);
    expect(lines[10]).to.include('changed the users: userAdd \\"ann\\""');
    expect(lines[11]).to.include("990 more");
  });

  it("logs the key range that a role is granted", () => {
    const lines: string[] = [];
    const audit = new Audit(pino({}, { write: (line) => void lines.push(line) }), 60_000, () => USERS);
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

describe("turning authentication on", () => {
  const codeWith = (host: string, peer: string, more: object, force = false): string | undefined => {
    const options = { listenPeer: { host, port: 1 }, peerCertificates: null, maxAuthItems: 9, ...more };
    return checkSettings({ kind: "enable", force }, {
      options,
      users: { enabled: false },
      peers: ["127.0.0.1:1", peer],
    } as unknown as ChangeContext)?.code;
  };

  it("requires peer TLS, peers on loopback only, authWithoutPeerTls, or force", () => {
    expect([codeWith("0.0.0.0", "[::1]:2", {}), codeWith("127.0.0.1", "far:2", {})]).to.deep.equal([
      "PEERS_NOT_SECURED",
      "PEERS_NOT_SECURED",
    ]);
    const allowed = [
      codeWith("127.0.0.1", "[::1]:2", {}),
      codeWith("0.0.0.0", "far:2", { peerCertificates: {} }),
      codeWith("0.0.0.0", "far:2", { authWithoutPeerTls: true }),
      codeWith("0.0.0.0", "far:2", {}, true),
    ];
    expect(allowed.filter(Boolean)).to.deep.equal([]);
  });
});

describe("a listing of expiring keys (A2)", () => {
  it("omits keys that it reads after the user has lost the permission", async () => {
    // The first read finds only unreadable keys. The second finds "d", for which the permission is gone by then.
    const hidden = Array.from({ length: 1_002 }, () => ({ key: Buffer.from("e"), dueMs: 1 }));
    let rounds = 0;
    const between = () =>
      Promise.resolve({ keys: ++rounds === 1 ? hidden : [{ key: Buffer.from("d"), dueMs: 2 }] });
    const rightsOf = () => {
      const own = rounds === 0 ? "d" : "";
      return { readable: { has: (key: Buffer) => key.toString() === own } };
    };
    const data = {
      group: {
        hasData: true,
        leads: true,
        logTimeMs: 0,
      },
      machine: { users: { enabled: true, rightsOf }, expiring: { between }, calendar: { skippedMs: 0 } },
    };
    const request = { op: Op.expiryList, requestId: 1, deadlineMs: 0, after: null } as const;
    const reply = await listingReply(request, data as never, undefined, { isWanted: () => true } as never);
    expect([rounds, reply]).to.deep.equal([2, expiryListReply(1, [], null)]);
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
    const authority = new Authority({
      options: { logRepeatMs: 1_000, maxWaitingLogins: 1, passwordCost: 1, ticketTtlMs: 1_000 },
      logger: pino({ level: "silent" }),
      users: () => ({ ...USERS, named }),
      serving: () => ({ group }),
    } as never);
    const logIn = () => authority.ofPassword(ANONYMOUS, ANN.name, Buffer.from("newer"), () => true);
    try {
      expect(await logIn()).to.include({ code: "UNAVAILABLE" });
      expect(await logIn()).to.include({ code: "LOGIN_FAILED" });
    } finally {
      authority.close();
    }
  });
});

describe("a watch that loses its permission (A2)", () => {
  const changeAt = (revision: number): Change =>
    ({ kind: "put", key: Buffer.from("d/k"), revision, sub: 0 }) as unknown as Change;
  const usersWho = (may: boolean): UsersView =>
    ({
      enabled: true,
      changes: 0,
      rightsOf: () => (may ? { toRead: () => null } : null),
    }) as unknown as UsersView;

  for (const how of ["the same batch", "a snapshot"]) {
    it(`gets no event from ${how} that revoked it, whether it is live or catching up`, async () => {
      let users = usersWho(true);
      const store = {
        revision: 5,
        onChanges: null as WatchedStore["onChanges"],
        changes: (from: number) => Promise.resolve({ changes: [changeAt(from)], nextRevision: from + 1 }),
      };
      const watches = new Watches({
        unsentBytesMax: 1_000,
        progressMs: 1_000,
        store: () => store as unknown as WatchedStore,
        users: () => users,
        whyNot: () => null,
        onDenied: () => undefined,
        onFailed: (error) => expect.fail(String(error)),
      });
      const told: unknown[] = [];
      const form = {
        eventOf: ({ revision }: Change) => revision,
        bytesOf: () => 1,
        tell: (events: number[]) => told.push(...events.filter((revision) => revision > 5)),
        denied: () => told.push("denied"),
      } as unknown as EventForm;
      watches.applied();
      for (const fromRevision of [0, 2]) watches.begin({ ...WATCH, fromRevision }, { unsentBytes: 0 }, form);
      users = usersWho(false);
      store.revision = 6;
      if (how === "the same batch") store.onChanges?.([changeAt(6)]);
      watches.applied();
      await until("no watch is behind", () => watches.behind === 0);
      expect(told).to.deep.equal(["denied", "denied"]);
    });
  }
});

describe("validateChange", () => {
  it("accepts a user without a password, but not an empty, all-zero or huge password", () => {
    const passwords = [null, RIGHT, Buffer.alloc(0), Buffer.alloc(3), Buffer.alloc(100_000, "x")];
    const isRefused = passwords.map(
      (password) => validateChange({ kind: "userAdd", name: "ann", password }) !== null,
    );
    expect(isRefused).to.deep.equal([false, false, true, true, true]);
  });

  it("refuses a user or role with an empty name", () => {
    const refusals = [
      validateChange({ kind: "userAdd", name: "", password: RIGHT }),
      validateChange({ kind: "roleAdd", name: "" }),
    ];
    expect(refusals.map((refusal) => refusal?.message)).to.deep.equal([
      "the name is empty",
      "the name is empty",
    ]);
  });
});
