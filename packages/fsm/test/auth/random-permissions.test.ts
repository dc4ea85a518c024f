import { expect } from "chai";
import { LOG_FORMAT, MEMBER_USER } from "@raftkv/fsm";
import type { Command, KeyRange, Op, Permission } from "@raftkv/fsm";
import { byTier, seed } from "@raftkv/kit";
import { TestLog } from "../support/log.js";
import { bytes, get, putWith, removeDirectories, txn } from "../support/machine.js";
import { BOUNDS, KEYS, PlainUser } from "./plain-model.js";
import { addUser, change, outcome, range } from "./support.js";

const CASES = Number(process.env["RAFTKV_CASES"] ?? byTier(2_500, 10_000));
const SEED = seed();
const NAMES = ["u", "v", "w"];
const LEASES = [101, 102];

let state = SEED + 1;
/** Returns a seeded random integer in [0, limit). */
function below(limit: number): number {
  state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
  return Math.floor((state / 2 ** 32) * limit);
}
const pick = <Item>(items: readonly Item[]): Item => items[below(items.length)] as Item;
const some = <Item>(make: () => Item): Item[] => Array.from({ length: below(3) }, make);

function someRange(): KeyRange {
  const from = below(BOUNDS.length);
  return range(BOUNDS[from] ?? "", BOUNDS[from + 1 + below(pick([1, 4, 12]))] ?? null);
}

/** Returns a random operation. By `kind`: 0 is an increment, 1 and 2 are puts, 3 a delete, others a get or a txn. */
function someOp(depth: number, keys: string[]): Op {
  const wantPrevious = below(3) === 0;
  const kind = below(depth < 2 ? 7 : 5);
  // A transaction writes no key twice, so its puts use up `keys` and it deletes only where none of them is.
  const key = kind < 3 ? keys.splice(below(keys.length), 1)[0] : undefined;
  if (key !== undefined && kind === 0) return { kind: "increment", key: bytes(key), by: 1, ttlMs: 0 };
  if (key !== undefined) return putWith(key, "1", { lease: pick([0, ...LEASES]), wantPrevious });
  if (kind === 3)
    return {
      kind: "delete",
      range:
        depth === 0
          ? someRange()
          : range(
              ...pick([
                ["", "a"],
                ["e", null],
              ] as [string, string | null][]),
            ),
      wantPrevious,
    };
  if (kind < 5 && depth > 0) return get("", null, { range: someRange() });
  const compares = some(
    () => ({ range: someRange(), target: "version", relation: ">", operand: 0 }) as const,
  );
  return txn(
    compares,
    some(() => someOp(depth + 1, keys)),
    some(() => someOp(depth + 1, keys)),
  );
}

function someCommand(): Command {
  if (below(4) > 0) return someOp(0, [...KEYS]) as Command;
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
  readonly #permissions = new Map(NAMES.map((name) => [name, [] as Permission[]]));
  /** A grant is a user's name followed by a role's. Each user starts with the role of the same name. */
  readonly #granted = new Set(NAMES.map((name) => name + name));

  of(user: string): PlainUser {
    return new PlainUser(
      [...this.#permissions].flatMap(([role, all]) => (this.#granted.has(user + role) ? all : [])),
    );
  }

  async changeOne(log: TestLog): Promise<void> {
    const [name, role] = [pick(NAMES), pick(NAMES)];
    const before = this.#permissions.get(role) ?? [];
    if (below(4) === 0) {
      const had = this.#granted.delete(name + role);
      if (!had) this.#granted.add(name + role);
      await change(log, { kind: had ? "userRevoke" : "userGrant", name, role });
      return;
    }
    const denies = before.length > below(8);
    const keys = denies ? pick(before).range : someRange();
    const permission = { access: pick(["read", "write", "readwrite"] as const), range: keys };
    const others = before.filter((one) => JSON.stringify(one.range) !== JSON.stringify(keys));
    this.#permissions.set(role, denies ? others : [...others, permission]);
    await change(
      log,
      denies ? { kind: "roleDeny", name: role, range: keys } : { kind: "roleAllow", name: role, permission },
    );
  }
}

describe("Authorization (A2, A4)", () => {
  afterEach(removeDirectories);

  it(`matches a naive model on ${CASES} random commands and reads, and a denial changes no key`, async () => {
    const log = await TestLog.open();
    await log.apply({ kind: "settingsChange", settings: { logFormat: LOG_FORMAT } });
    const roles = new Roles();
    const leaseOf = (key: string): number => log.store.get(bytes(key))?.lease ?? 0;
    const keysOf = (lease: number): string[] => KEYS.filter((key) => lease !== 0 && leaseOf(key) === lease);
    const root = await addUser(log, "root");
    for (const name of NAMES) await addUser(log, name);
    await change(log, { kind: "enable" });
    for (let at = 0; at < CASES; at++) {
      if (below(25) === 0) await roles.changeOne(log);
      if (below(25) === 0) await log.apply(putWith(pick(KEYS), "1", { lease: pick(LEASES) }), { user: root });
      for (const lease of LEASES.filter((one) => log.machine.lease(one) === null))
        await log.apply(
          { kind: "leaseGrant", ttlMs: 1_000, chosen: { lease, id: BigInt(lease) } },
          { user: MEMBER_USER },
        );
      const [name, command, keys, key] = [pick(NAMES), someCommand(), someRange(), pick(KEYS)];
      const user = log.machine.users.named(name)?.number ?? 0;
      const plain = roles.of(name);
      const rights = log.machine.users.rightsOf(user);
      const { revision } = log.store;
      const expected = [
        plain.may(command, keysOf),
        plain.mayRange("read", keys),
        plain.mayKey("read", key),
        plain.mayKey("read", `${key}\0`),
      ];
      const passed = outcome(await log.apply(command, { user })) !== "PERMISSION_DENIED";
      const reads = [rights?.toRead(keys), rights?.toReadKey(bytes(key)), rights?.toReadStream(bytes(key))];
      const where = `case ${at}, a ${command.kind}: RAFTKV_SEED=${SEED}`;
      expect([passed, ...reads.map((refusal) => refusal === null)].join(), where).to.equal(expected.join());
      if (!passed) expect(log.store.revision, where).to.equal(revision);
    }
    await log.close();
  });
});
