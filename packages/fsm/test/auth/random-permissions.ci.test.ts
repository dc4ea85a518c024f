// Random users send random commands and reads while their roles change at random. The state machine must allow exactly
// what `PlainUser`, a naive model of permissions, allows. Keys come from `KEYS`, and the ends of ranges from `BOUNDS`.

import { expect } from "chai";
import { LOG_FORMAT, MEMBER_USER } from "@raftkv/fsm";
import type { Command, KeyRange, Op, Permission, UsersChange } from "@raftkv/fsm";
import { byTier, seed } from "@raftkv/kit";
import { TestLog } from "../support/log.js";
import { bytes, get, putWith, removeDirectories, txn } from "../support/machine.js";
import { BOUNDS, KEYS, PlainUser } from "./plain-model.js";
import { addUser, change, outcome, range } from "./support.js";

const CASES = Number(process.env["RAFTKV_CASES"] ?? byTier(2_500, 10_000));
const SEED = seed();
/** Each name is both a user and a role. */
const NAMES = ["u", "v", "w"];
const LEASES = [101, 102];

let randomState = SEED + 1;
/** Returns a seeded random integer in [0, limit). */
function below(limit: number): number {
  randomState = (Math.imul(randomState, 1_664_525) + 1_013_904_223) >>> 0;
  return Math.floor((randomState / 2 ** 32) * limit);
}
const oneIn = (count: number): boolean => below(count) === 0;
const pick = <Item>(items: readonly Item[]): Item => items[below(items.length)] as Item;
const upToTwo = <Item>(make: () => Item): Item[] => Array.from({ length: below(3) }, make);

function randomRange(): KeyRange {
  const from = below(BOUNDS.length);
  const to = from + 1 + below(pick([1, 4, 12]));
  return range(BOUNDS[from] ?? "", BOUNDS[to] ?? null);
}

// A transaction may not write a key twice. So each write takes its key out of `unwritten`, and a delete inside a
// transaction uses one of these ranges, which contain none of `KEYS`.
const RANGES_WITHOUT_KEYS = [range("", "a"), range("e", null)];
const LEAF_KINDS = ["increment", "put", "put", "delete", "get"] as const;
const ALL_KINDS = [...LEAF_KINDS, "txn", "txn"] as const;

/** `depth` is the number of transactions around the operation. */
function randomOp(depth: number, unwritten: string[]): Op {
  const wantPrevious = oneIn(3);
  const kind = depth < 2 ? pick(ALL_KINDS) : pick(LEAF_KINDS);
  if (kind === "delete")
    return { kind, range: depth === 0 ? randomRange() : pick(RANGES_WITHOUT_KEYS), wantPrevious };
  if (kind === "txn") return randomTxn(depth, unwritten);
  if (kind === "get") return randomRead(depth, unwritten);
  const [key] = unwritten.splice(below(unwritten.length), 1);
  if (key === undefined) return randomRead(depth, unwritten);
  if (kind === "increment") return { kind, key: bytes(key), by: 1, ttlMs: 0 };
  return putWith(key, "1", { lease: pick([0, ...LEASES]), wantPrevious });
}

/** A get is no command of its own, so a transaction takes its place at the top. */
function randomRead(depth: number, unwritten: string[]): Op {
  return depth === 0 ? randomTxn(depth, unwritten) : get("", null, { range: randomRange() });
}

function randomTxn(depth: number, unwritten: string[]): Op {
  const compares = upToTwo(
    () => ({ range: randomRange(), target: "version", relation: ">", operand: 0 }) as const,
  );
  const thenOps = upToTwo(() => randomOp(depth + 1, unwritten));
  const elseOps = upToTwo(() => randomOp(depth + 1, unwritten));
  return txn(compares, thenOps, elseOps);
}

function randomCommand(): Command {
  if (!oneIn(4)) return randomOp(0, [...KEYS]) as Command;
  const name = bytes(pick(KEYS));
  return pick<Command>([
    { kind: "append", name, records: Uint8Array.of(0, 0), matchSeq: null, fence: bytes(""), timestampMs: 1 },
    { kind: "streamChange", name, change: { kind: "delete" }, nowMs: 1 },
    { kind: "leaseRevoke", lease: pick(LEASES) },
    { kind: "leaseKeepAlive", leases: LEASES },
    { kind: "compact", revision: 1 },
    { kind: "revisionRaise", revision: 1, compact: false },
    { kind: "alarm", raise: false, member: 1n, type: 1 },
    { kind: "authChange", change: { kind: "disable" } },
  ]);
}

/** Makes random changes to roles and grants, both in the state machine and in the model. */
class Roles {
  readonly #permissionsByRole = new Map(NAMES.map((role) => [role, [] as Permission[]]));
  /** Each user starts with the role of the same name. */
  readonly #grants = new Set(NAMES.map((name) => `${name} has ${name}`));

  modelOf(user: string): PlainUser {
    const roles = NAMES.filter((role) => this.#grants.has(`${user} has ${role}`));
    return new PlainUser(roles.flatMap((role) => this.#permissionsByRole.get(role) ?? []));
  }

  async changeOne(log: TestLog): Promise<void> {
    const user = pick(NAMES);
    const role = pick(NAMES);
    await change(log, oneIn(4) ? this.#toggleGrant(user, role) : this.#allowOrDeny(role));
  }

  #toggleGrant(name: string, role: string): UsersChange {
    const grant = `${name} has ${role}`;
    if (this.#grants.delete(grant)) return { kind: "userRevoke", name, role };
    this.#grants.add(grant);
    return { kind: "userGrant", name, role };
  }

  /** The more permissions a role has, the likelier it loses one. A role has one permission for each range. */
  #allowOrDeny(role: string): UsersChange {
    const before = this.#permissionsByRole.get(role) ?? [];
    const denies = before.length > below(8);
    const keys = denies ? pick(before).range : randomRange();
    const permission = { access: pick(["read", "write", "readwrite"] as const), range: keys };
    const others = before.filter((one) => JSON.stringify(one.range) !== JSON.stringify(keys));
    this.#permissionsByRole.set(role, denies ? others : [...others, permission]);
    if (denies) return { kind: "roleDeny", name: role, range: keys };
    return { kind: "roleAllow", name: role, permission };
  }
}

async function regrantRevokedLeases(log: TestLog): Promise<void> {
  for (const lease of LEASES.filter((one) => log.machine.lease(one) === null))
    await log.apply(
      { kind: "leaseGrant", ttlMs: 1_000, chosen: { lease, id: BigInt(lease) } },
      { user: MEMBER_USER },
    );
}

/** Has a random user try a command and three reads, and compares what is allowed with the model. */
async function checkRandomCase(log: TestLog, roles: Roles, caseNumber: number): Promise<void> {
  const name = pick(NAMES);
  const command = randomCommand();
  const keys = randomRange();
  const key = pick(KEYS);

  const model = roles.modelOf(name);
  const keysOfLease = (lease: number): string[] =>
    KEYS.filter((one) => lease !== 0 && log.store.get(bytes(one))?.lease === lease);
  const expected = {
    command: model.may(command, keysOfLease),
    readRange: model.mayRange("read", keys),
    readKey: model.mayKey("read", key),
    // The keys of a stream begin with its name and a zero byte.
    readStream: model.mayKey("read", `${key}\0`),
  };

  const user = log.machine.users.named(name)?.number ?? 0;
  const rights = log.machine.users.rightsOf(user);
  const revisionBefore = log.store.revision;
  // The methods of `rights` return a refusal, or null if the read is allowed.
  const allowed = {
    command: outcome(await log.apply(command, { user })) !== "PERMISSION_DENIED",
    readRange: rights?.toRead(keys) === null,
    readKey: rights?.toReadKey(bytes(key)) === null,
    readStream: rights?.toReadStream(bytes(key)) === null,
  };

  const where = `case ${caseNumber}, a ${command.kind}: RAFTKV_SEED=${SEED}`;
  expect(JSON.stringify(allowed), where).to.equal(JSON.stringify(expected));
  if (!allowed.command) expect(log.store.revision, where).to.equal(revisionBefore);
}

describe("Authorization (A2, A4)", () => {
  afterEach(removeDirectories);

  it(`matches a naive model on ${CASES} random commands and reads, and a denial changes no key`, async () => {
    const log = await TestLog.open();
    await log.apply({ kind: "settingsChange", settings: { logFormat: LOG_FORMAT } });
    const roles = new Roles();
    const root = await addUser(log, "root");
    for (const name of NAMES) await addUser(log, name);
    await change(log, { kind: "enable" });
    for (let at = 0; at < CASES; at++) {
      if (oneIn(25)) await roles.changeOne(log);
      if (oneIn(25)) await log.apply(putWith(pick(KEYS), "1", { lease: pick(LEASES) }), { user: root });
      await regrantRevokedLeases(log);
      await checkRandomCase(log, roles, at);
    }
    await log.close();
  });
});
