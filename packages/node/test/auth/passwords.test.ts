import { createHash, randomBytes, scryptSync } from "node:crypto";
import { expect } from "chai";
import { Hasher } from "../../dist/auth/passwords/hasher.js";
import { Passwords } from "../../dist/auth/passwords/passwords.js";
import { hashWith, newSecret, newSetting, workOf } from "../../dist/auth/passwords/scrypt.js";
import { TokensInUse } from "../../dist/auth/tokens-in-use.js";
import { AUTH_SETTINGS } from "../../dist/settings/numeric/auth.js";
import { withSetClock } from "../support/set-clock.js";
import { usersAfter } from "./two-users.js";

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const unpadded = (some: Buffer): string => some.toString("base64").replaceAll("=", "");
const newHash = (password: Buffer): string => hashWith(newSetting(2), password);

/** Version 0.2.0 makes and verifies hashes this way. */
function oldHash(password: Buffer, setting = `$scrypt$ln=2,r=8,p=1$${unpadded(randomBytes(16))}$`): string {
  const [head = "", ln, r, p, salt = ""] =
    /^\$scrypt\$ln=(\d+),r=(\d+),p=(\d+)\$([^$]+)\$/.exec(setting) ?? [];
  const cost = { N: 2 ** Number(ln), r: Number(r), p: Number(p) };
  return head + unpadded(scryptSync(password, Buffer.from(salt, "base64"), 32, cost));
}

/** Creates users with these hashes. Returns a login function, which reports its success and its hashing work. */
function usersWith(hashes: Readonly<Record<string, string>>) {
  const users = usersAfter(
    ...Object.entries(hashes).map(([name, hash]) => ({
      kind: "userAdd" as const,
      name,
      secret: newSecret(hash),
    })),
  );
  let work = 0;
  const hash = (setting: string, password: Uint8Array): Promise<string> => {
    work += workOf(setting);
    return Promise.resolve(hashWith(setting, password));
  };
  const passwords = new Passwords({ cost: 2, waitingMax: 9, hasher: { hash, close: () => undefined } });
  return async (name: string, password: Buffer, legacyForm: Buffer | null = null) => {
    work = 0;
    const asking = { address: "", name, isWanted: () => true };
    const user = await passwords.check(asking, { password, legacyForm }, () => Promise.resolve(users));
    return { passed: user !== null, work };
  };
}

describe("a password", () => {
  const LONG = bytes("long".repeat(20));
  // A careless hash would confuse some of these. HMAC pads a short key with zeros and hashes a long one, and text
  // handling replaces invalid bytes or normalizes accents.
  const ALIKE = [
    ...[
      "pw",
      "pw\0",
      "pw\0\0",
      "\0pw",
      "pw ",
      "pw".padEnd(64, "\0"),
      "pw".padEnd(65, "\0"),
      "\xff",
      "\xfe",
    ].map(bytes),
    ...["\uFFFD", "\u00E9", "e\u0301"].map((text) => Buffer.from(text)),
    LONG,
    createHash("sha256").update(LONG).digest(),
  ];

  it("matches only its exact bytes, even where HMAC would treat two passwords as one key", () => {
    for (const set of ALIKE) {
      const hash = newHash(set);
      expect(ALIKE.filter((tried) => hashWith(hash, tried) === hash)).to.deep.equal([set]);
    }
  });

  it("is verified by this version and by 0.2.0, whichever has hashed it", () => {
    for (const password of ALIKE) {
      const [old, current] = [oldHash(password), newHash(password)];
      // A stored hash serves as the setting, so the right password reproduces it.
      expect(hashWith(old, password)).to.equal(old);
      expect(oldHash(password, current)).to.equal(current);
    }
  });

  it("never matches if it is empty, even if 0.2.0 has stored an empty one", async () => {
    const logIn = usersWith({ ann: oldHash(bytes("")) });
    for (const tried of ["", "\0", "\0".repeat(64)])
      expect(await logIn("ann", bytes(tried))).to.include({ passed: false });
  });

  it("matches in 0.2.0's form, with invalid UTF-8 replaced, only against a hash from 0.2.0", async () => {
    const replaced = Buffer.from("caf\uFFFD");
    const logIn = usersWith({ old: oldHash(replaced), current: newHash(replaced) });
    expect(await logIn("old", bytes("caf\xe9"), replaced)).to.include({ passed: true });
    expect(await logIn("current", replaced)).to.include({ passed: true });
    expect(await logIn("current", bytes("caf\xe9"), replaced)).to.include({ passed: false });
  });

  // The work is scrypt's N * r * p for a new hash of cost 2. The user "certified" has no password.
  it("costs the same when it is wrong, whether the user's hash is old, new or missing (A7)", async () => {
    const logIn = usersWith({ old: oldHash(bytes("a")), current: newHash(bytes("b")), certified: "" });
    for (const name of ["old", "current", "certified", "unknown"])
      expect(await logIn(name, bytes("wrong")), name).to.deep.equal({ passed: false, work: 4 * 8 * 3 });
  });

  it("is hashed with one of OWASP's scrypt settings, at the default cost and the next two", () => {
    const costs = [0, 1, 2].map(
      (more) => newSetting(AUTH_SETTINGS.passwordCost.default + more).split("$")[2],
    );
    expect(costs).to.deep.equal(["ln=15,r=8,p=3", "ln=16,r=8,p=2", "ln=17,r=8,p=1"]);
  });
});

describe("guessing (A7)", () => {
  const real = Object.getOwnPropertyDescriptors(Hasher.prototype);
  afterEach(() => Object.defineProperties(Hasher.prototype, real));

  it("moves to the low-priority hasher after five wrong passwords in a row, until a second passes without one", async () => {
    const used: Hasher[] = [];
    Hasher.prototype.hash = function (setting, password) {
      used.push(this);
      return Promise.resolve(hashWith(setting, password));
    };
    const users = usersAfter();
    const passwords = new Passwords({ cost: 2, waitingMax: 9 });
    const asking = { address: "", name: "ann", isWanted: () => true };
    const wrong = { password: bytes("guess"), legacyForm: null };
    const guessAndTellHasher = async (): Promise<string> => {
      await passwords.check(asking, wrong, () => Promise.resolve(users));
      return used.at(-1) === used[0] ? "normal" : "low priority";
    };
    await withSetClock(async (advanceMs) => {
      // A pause of just under a second does not end the row of five.
      for (const pauseMs of [0, 0, 999, 0, 0]) {
        advanceMs(pauseMs);
        expect(await guessAndTellHasher()).to.equal("normal");
      }
      expect(await guessAndTellHasher()).to.equal("low priority");
      advanceMs(1_000);
      expect(await guessAndTellHasher()).to.equal("normal");
      expect(await guessAndTellHasher()).to.equal("normal");
    }).finally(() => passwords.close());
    expect(used, "one hash for each guess").to.have.length(8);
  });
});

describe("TokensInUse (A5)", () => {
  const LIFETIME_MS = 100;
  /** `use(token, nowMs)` returns the user number that was added with the token, or this. */
  const GONE = 0;
  const token = (number: number): string => String(number).padEnd(59, "x");

  it("keeps a token until it has been unused for its whole lifetime", () => {
    const tokens = new TokensInUse(LIFETIME_MS);
    const user = 7;
    tokens.add(token(1), user, 0);
    const useAt = (nowMs: number): number => tokens.use(token(1), nowMs);
    for (const nowMs of [99, 2 * 99, 3 * 99]) expect(useAt(nowMs)).to.equal(user);
    expect(useAt(3 * 99 + LIFETIME_MS)).to.equal(GONE);
    expect(useAt(3 * 99 + LIFETIME_MS + 1)).to.equal(GONE);
  });

  it("evicts unused tokens when it is full, and keeps one that is in use", () => {
    const capacity = 4;
    const tokens = new TokensInUse(LIFETIME_MS, capacity);
    for (let user = 1; user <= 20; user++) {
      tokens.add(token(user), user, 0);
      expect(tokens.use(token(1), 0)).to.equal(1);
    }
    expect(tokens.use(token(2), 0)).to.equal(GONE);
    expect(tokens.use(token(20), 0)).to.equal(20);
  });
});
