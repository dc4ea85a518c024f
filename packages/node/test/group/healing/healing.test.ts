// `Healing` replaces a damaged store with another member's snapshot. `takes` reports damage to it, and each `tick` asks
// for a snapshot, waits for it, or installs it. Members are asked in turn, beginning with the leader, "b".
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { stoppedClock, temporaryDirectory } from "@raftkv/kit";
import { nextTurn } from "@raftkv/protocol/timers";
import { StoreCorruptError } from "@raftkv/store";
import { expect } from "chai";
import { pino } from "pino";
import { logIndex, serverId, term } from "raft-ts";
import { Healing } from "../../../dist/group/healing/healing.js";
import { HEALING_TERM } from "../../../dist/group/snapshot/wire.js";
import { failCalls } from "../../support/failing-calls.js";
import { scratchDirectory } from "../../support/scratch-directory.js";
import { standIn } from "../../support/stand-in.js";

describe("Healing.tick (S12, R26)", () => {
  const damage = new StoreCorruptError("table", "a checksum", "another");
  let directory: string;

  beforeEach(() => (directory = temporaryDirectory()));
  afterEach(() => rmSync(directory, { recursive: true }));

  /**
   * Returns the next action of a member with a damaged store that has received a snapshot at `index`. The snapshot is
   * usable only if it covers all that the member has applied, and does not go beyond its log. The member has applied
   * index 7, although its core and its replica know only of 5 and 6. Its log ends at 8.
   */
  function stepAt(index: number, voters: readonly string[]): string {
    let taken = "waits";
    const healing = new Healing({
      self: "a",
      raft: {
        configuration: { voters, outgoing: [], learners: [], witnesses: [] },
        status: () => ({ isStoreDamaged: true, appliedIndex: 5, leader: "b" }),
        mayRestoreStore: (at: number) => at <= 8,
      },
      replica: { directory, damage, generation: 1, appliedIndex: 6, damaged: () => {} },
      applier: { appliedIndex: 7, suspend: async () => {} },
      snapshots: {
        healingBase: { index },
        storeDamaged: () => {},
        ask: (_: unknown, least: number) => (taken = `asks for ${least}`),
        install: () => new Promise(() => (taken = `installs ${index}`)),
      },
      idleMs: 1_000,
      logger: pino({ enabled: false }),
      isStopped: () => false,
      onFailed: (error: unknown) => (taken = error === damage ? "fails" : String(error)),
    } as never);
    healing.tick(performance.now());
    return taken;
  }

  for (const { index, step } of [
    { index: 6, step: "asks for 7" },
    { index: 7, step: "installs 7" },
    { index: 9, step: "waits" },
  ]) {
    it(`${step} when it has applied 7, its log ends at 8, and it is given a snapshot of ${index}`, () => {
      expect(stepAt(index, ["a", "b"])).to.equal(step);
    });
  }

  it("fails if no other member is left to heal from", () => {
    expect(stepAt(9, ["a"])).to.equal("fails");
  });
});

describe("Healing (S12, R26)", () => {
  const damage = new StoreCorruptError("table", "a checksum", "another");
  const directory = scratchDirectory();
  const clock = stoppedClock();
  const LEADER = serverId("b");
  /** A member that is asked has this long to begin its stream. */
  const ANSWER_MS = 2_000;

  /** Builds the member "a", whose store is intact unless `damageAtStart` is given. `events` lists what it does. */
  function setUp({ voters = ["a", "b", "c"], isStopped = false, damageAtStart = null as Error | null } = {}) {
    const events: string[] = [];
    const warnings: string[] = [];
    const snapshots = {
      healingBase: null as { index: number } | null,
      awaitsLeader: false,
      isWriting: false,
      storeDamaged() {},
      retry: () => events.push("retries the snapshot"),
      ask: (member: string) => events.push(`asks ${member}`),
      install: () => new Promise(() => events.push("installs")),
    };
    const healing = new Healing(
      standIn({
        self: "a",
        raft: {
          configuration: { voters, outgoing: [], learners: [], witnesses: [] },
          status: () => ({ isStoreDamaged: false, appliedIndex: 5, leader: LEADER }),
          mayRestoreStore: () => true,
        },
        replica: {
          directory: directory.path,
          store: {},
          damage: damageAtStart,
          generation: 1,
          appliedIndex: 5,
          damaged() {},
          discard: async () => events.push("deletes the store"),
        },
        applier: { appliedIndex: 5, suspend: async () => {}, resume: () => events.push("resumes") },
        snapshots,
        idleMs: 10 * ANSWER_MS,
        healingsMax: 3,
        logger: { info() {}, error() {}, warn: (...parts: unknown[]) => warnings.push(String(parts.at(-1))) },
        step: ({ kind }: { kind: string }) => events.push(kind),
        isStopped: () => isStopped,
        onBegun() {},
        onFailed: () => events.push("fails"),
      }),
    );
    const tickAt = (nowMs: number): void => {
      clock.nowMs = nowMs;
      healing.tick(nowMs);
    };
    return { events, healing, snapshots, tickAt, warnings };
  }

  /** Builds a member that has just begun to heal. */
  function damagedMember() {
    const member = setUp();
    member.healing.takes(damage);
    member.events.length = 0;
    return member;
  }

  it("does not take another error, or damage on a member that stops or is alone", () => {
    expect(setUp().healing.takes(new TypeError("a bug"))).to.equal(false);
    expect(setUp({ isStopped: true }).healing.takes(damage)).to.equal(false);
    expect(setUp({ voters: ["a"] }).healing.takes(damage)).to.equal(false);
  });

  it("takes damage on a member that has just joined and knows no voters yet", () => {
    expect(setUp({ voters: [] }).healing.takes(damage)).to.equal(true);
  });

  it("tells the core at the first tick of damage that was found after the core started", () => {
    const { events, tickAt } = setUp({ damageAtStart: damage });
    tickAt(0);
    expect(events).to.deep.equal(["storeDamaged", "asks b"]);
  });

  it("does not count a snapshot that replaces an intact store as a healing", () => {
    const { events, healing } = setUp();
    expect(healing.replaced(logIndex(9))).to.equal(true);
    expect(healing.healed).to.equal(0);
    expect(events).to.deep.equal([]);
  });

  it("asks nobody while the leader's snapshot is coming, or while its own disk is busy with chunks", () => {
    for (const state of [{ awaitsLeader: true }, { isWriting: true }]) {
      const { events, snapshots, tickAt } = damagedMember();
      Object.assign(snapshots, state);
      tickAt(0);
      expect(events, JSON.stringify(state)).to.deep.equal([]);
    }
  });

  it("asks the next member if the first declines", () => {
    const { events, healing, tickAt } = damagedMember();
    tickAt(0);
    healing.message(LEADER, { term: HEALING_TERM, kind: "declined" });
    tickAt(ANSWER_MS / 2);
    expect(events).to.deep.equal(["asks b", "asks c"]);
  });

  for (const kind of ["begin", "size", "chunk"])
    it(`keeps waiting for a member that has sent a "${kind}"`, () => {
      const { events, healing, tickAt } = damagedMember();
      tickAt(0);
      healing.message(LEADER, standIn({ term: HEALING_TERM, kind }));
      tickAt(ANSWER_MS);
      expect(events).to.deep.equal(["asks b"]);
    });

  it("does not take a message of an ordinary transfer for an answer", () => {
    const { events, healing, tickAt } = damagedMember();
    tickAt(0);
    healing.message(LEADER, { term: term(3), kind: "size", bytes: 100 });
    tickAt(ANSWER_MS);
    expect(events).to.deep.equal(["asks b", "asks c"]);
  });

  it("installs a snapshot once, however many ticks that takes", () => {
    const { events, snapshots, tickAt } = damagedMember();
    // A complete snapshot has arrived, and its installation never ends.
    snapshots.healingBase = { index: 5 };
    tickAt(0);
    tickAt(10);
    expect(events).to.deep.equal(["installs"]);
  });

  it("warns every 30 seconds that the store has not healed yet", () => {
    const { tickAt, warnings } = damagedMember();
    tickAt(29_999);
    expect(warnings).to.deep.equal([]);
    tickAt(30_000);
    tickAt(59_999);
    expect(warnings).to.have.length(1);
  });

  it("does not write the note of the damage again once it is saved", () => {
    const { tickAt } = damagedMember();
    // The note was saved when the healing began. It is deleted here so that a second write would show.
    const note = join(directory.path, "damaged.json");
    rmSync(note);
    tickAt(1_000);
    expect(existsSync(note)).to.equal(false);
  });

  it("goes on healing with a warning if the disk has no room for the note", () => {
    const { events, healing, warnings } = setUp();
    failCalls("writeFileSync", "ENOSPC");
    healing.takes(damage);
    expect(events).to.deep.equal(["storeDamaged"]);
    expect(warnings.join()).to.include("no room for damaged.json");
  });

  it("deletes an outdated store, and then retries the snapshot that had no room (W15)", async () => {
    const { events, healing } = setUp();
    healing.giveUpStore();
    await nextTurn();
    expect(events).to.deep.equal(["deletes the store", "storeDamaged", "retries the snapshot"]);
  });

  it("keeps an outdated store if it cannot record that the store was given up (W15)", () => {
    const { events, healing } = setUp();
    failCalls("writeFileSync", "ENOSPC");
    healing.giveUpStore();
    expect(events).to.deep.equal([]);
  });
});
