// `Healing` replaces a damaged store with another member's snapshot. `takes` reports damage to it, and returns false if
// that is fatal. Each `tick` asks for a snapshot, waits for it, or installs it. Members are asked in turn, beginning
// with the leader, "b". `replaced` reports an installation, and returns false if that snapshot is damaged too.
import { readdirSync } from "node:fs";
import { stoppedClock } from "@raftkv/kit";
import { nextTurn } from "@raftkv/base/timers";
import { StoreCorruptError } from "@raftkv/store";
import { expect } from "chai";
import type { LogBase } from "raft-ts";
import { logIndex, serverId, term } from "raft-ts";
import type { HealingOptions } from "../../../dist/group/healing/healing.js";
import { Healing } from "../../../dist/group/healing/healing.js";
import { HEALING_TERM } from "../../../dist/group/snapshot/wire.js";
import { baseAt, configurationWith, statusWith } from "../../support/core-values.js";
import { failCalls } from "../../support/failing-calls.js";
import { scratchDirectory } from "../../support/scratch-directory.js";
import { loggerInto } from "../../support/silent-logger.js";

const newDamage = () => new StoreCorruptError("table", "a checksum", "another");
const LEADER = serverId("b");
/** A member that is asked has this long to begin its stream. */
const ANSWER_MS = 2_000;

describe("Healing (S12, R26)", () => {
  const directory = scratchDirectory();
  const clock = stoppedClock();

  /**
   * Builds the member "a", which may heal once. It has applied index 7, although its core and its replica know only of 5
   * and 6. Its log ends at 8. `events` lists what it does.
   */
  function setUp(voters = "abc", options: Partial<HealingOptions> = {}) {
    const events: string[] = [];
    const warnings: string[] = [];
    const snapshots = {
      incomingIndex: null,
      healingBase: null as LogBase | null,
      awaitsLeader: false,
      isWriting: false,
      storeDamaged() {},
      retry: () => events.push("retries"),
      ask: (member: string, least: number) => events.push(`asks ${member} for ${least}`),
      install: () => new Promise<boolean>(() => events.push("installs")),
    };
    const replica = {
      directory: directory.path,
      store: {} as object | null,
      damage: null as StoreCorruptError | null,
      generation: 1,
      appliedIndex: logIndex(6),
      damaged() {},
      discard: async () => void events.push("deletes the store"),
    };
    const healing = new Healing({
      self: serverId("a"),
      raft: {
        configuration: configurationWith(voters),
        status: () => statusWith({ appliedIndex: logIndex(5), leader: LEADER }),
        mayRestoreStore: (index) => index <= 8,
      },
      replica,
      applier: { appliedIndex: logIndex(7), suspend: async () => {}, resume: () => events.push("resumes") },
      snapshots,
      idleMs: 10 * ANSWER_MS,
      healingsMax: 1,
      logger: loggerInto({ warn: warnings }),
      step: ({ kind }) => events.push(kind),
      isStopped: () => false,
      onBegun() {},
      onInstalled: () => events.push("installed"),
      onFailed: () => events.push("fails"),
      ...options,
    });
    /** Returns what the member has done since the last call. */
    const tickAt = (nowMs: number): string => {
      clock.nowMs = nowMs;
      healing.tick(nowMs);
      return events.splice(0).join(", ");
    };
    return { events, healing, replica, snapshots, tickAt, warnings };
  }

  function damagedMember() {
    const member = setUp();
    member.healing.takes(newDamage());
    member.events.length = 0;
    return member;
  }

  it("takes only damage, and none on a member that stops or is alone", () => {
    expect(setUp().healing.takes(new TypeError("a bug"))).to.equal(false);
    expect(setUp("abc", { isStopped: () => true }).healing.takes(newDamage())).to.equal(false);
    expect(setUp("a").healing.takes(newDamage())).to.equal(false);
    expect(setUp("").healing.takes(newDamage()), "it has just joined").to.equal(true);
  });

  it("notices at a tick that the store was damaged, and fails if it is alone", () => {
    for (const [voters, events] of [
      ["ab", "storeDamaged, asks b for 7"],
      ["a", "fails"],
    ] as const) {
      const { replica, tickAt } = setUp(voters);
      replica.damage = newDamage();
      expect(tickAt(0)).to.equal(events);
    }
  });

  it("installs a snapshot once, and only if it covers what was applied and lies within the log", () => {
    for (const [index, events] of [
      [6, "asks b for 7"],
      [7, "installs"],
      [9, ""],
    ] as const) {
      const { snapshots, tickAt } = damagedMember();
      snapshots.healingBase = baseAt(index);
      expect([tickAt(0), tickAt(10)]).to.deep.equal([events, ""]);
    }
  });

  it("goes on until a snapshot is really installed", async () => {
    const { events, healing, snapshots } = damagedMember();
    snapshots.healingBase = baseAt(7);
    for (const isInstalled of [false, true]) {
      snapshots.install = async () => isInstalled;
      healing.tick(0);
      await nextTurn();
      expect(healing.isUnderWay).to.equal(!isInstalled);
    }
    expect(events).to.have.members(["storeRestored", "resumes", "installed"]);
  });

  it("does not count a snapshot that replaces an intact store as a healing", () => {
    const { events, healing } = setUp();
    expect([healing.replaced(logIndex(9)), healing.healed, events]).to.deep.equal([true, 0, []]);
  });

  it("asks nobody while the leader's snapshot is coming, or while its own disk is busy with chunks", () => {
    for (const state of ["awaitsLeader", "isWriting"] as const) {
      const { snapshots, tickAt } = damagedMember();
      snapshots[state] = true;
      expect(tickAt(0), state).to.equal("");
    }
  });

  it("asks the next member unless the first has begun to send", () => {
    const head = { term: HEALING_TERM, transfer: 1 };
    for (const [message, afterMs, next] of [
      [{ ...head, kind: "begin", base: baseAt(7) }, ANSWER_MS, ""],
      [{ ...head, kind: "size", bytes: 100 }, ANSWER_MS, ""],
      [{ ...head, kind: "chunk", number: 0, bytes: Buffer.alloc(0) }, ANSWER_MS, ""],
      [{ ...head, kind: "declined" }, ANSWER_MS / 2, "asks c for 7"],
      [{ term: term(3), kind: "size", bytes: 100 }, ANSWER_MS, "asks c for 7"],
    ] as const) {
      const { healing, tickAt } = damagedMember();
      tickAt(0);
      healing.message(LEADER, message);
      expect(tickAt(afterMs), message.kind).to.equal(next);
    }
  });

  it("warns now and then that the store has not healed yet", () => {
    const { tickAt, warnings } = damagedMember();
    warnings.length = 0;
    for (let nowMs = 0; nowMs < 60_000; nowMs += 1_000) tickAt(nowMs);
    expect(warnings.length).to.be.within(1, 5);
  });

  it("ignores a late report of healed damage, and fails at new damage beyond the limit", () => {
    const { events, healing, replica, tickAt } = setUp();
    const damage = newDamage();
    healing.takes(damage);
    healing.replaced(logIndex(7));
    events.length = 0;
    expect([healing.takes(damage), healing.takes(newDamage())]).to.deep.equal([true, false]);
    replica.damage = newDamage();
    expect(tickAt(0)).to.equal("fails");
  });

  it("starts if the leader's snapshot is damaged, and counts a second such one against the limit", () => {
    const { events, healing, replica } = setUp();
    replica.damage = newDamage();
    expect([healing.replaced(logIndex(7)), healing.replaced(logIndex(7))]).to.deep.equal([false, false]);
    expect(events).to.deep.equal(["storeDamaged", "fails"]);
  });

  it("heals although the disk has no room for the note of the damage, but then gives up no store (W15)", () => {
    const { events, healing, warnings } = setUp();
    failCalls("writeFileSync", "ENOSPC");
    healing.giveUpStore();
    expect(events).to.deep.equal([]);
    healing.takes(newDamage());
    expect(events).to.deep.equal(["storeDamaged"]);
    expect(warnings.join()).to.include("damaged.json");
  });

  it("deletes an outdated store and retries the snapshot, without counting that as damage (W15)", async () => {
    const { events, healing } = setUp();
    healing.giveUpStore();
    await nextTurn();
    expect(events).to.deep.equal(["deletes the store", "storeDamaged", "retries"]);
    expect(healing.reason).to.include("given up");
    healing.replaced(logIndex(7));
    expect(healing).to.include({ healed: 0, reason: null });
  });

  it("does not mark a store as given up if it has none, may not heal, or stops", () => {
    const withoutStore = setUp();
    withoutStore.replica.store = null;
    for (const { healing } of [
      withoutStore,
      setUp("abc", { healingsMax: 0 }),
      setUp("abc", { isStopped: () => true }),
    ])
      healing.giveUpStore();
    expect(readdirSync(directory.path)).to.deep.equal([]);
  });
});
