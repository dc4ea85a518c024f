import { rmSync } from "node:fs";
import { temporaryDirectory } from "@raftkv/kit";
import { StoreCorruptError } from "@raftkv/store";
import { expect } from "chai";
import { pino } from "pino";
import { Healing } from "../../../dist/group/healing/healing.js";

describe("Healing.tick (S12, R26)", () => {
  const damage = new StoreCorruptError("table", "a checksum", "another");
  let directory: string;

  beforeEach(() => (directory = temporaryDirectory()));
  afterEach(() => rmSync(directory, { recursive: true }));

  /**
   * Returns the next action of a member with a damaged store that has received a snapshot at `index`. The snapshot is
   * usable only if it covers all that the member has applied, and does not go beyond its log.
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

  for (const [index, step] of [
    [6, "asks for 7"],
    [7, "installs 7"],
    [9, "waits"],
  ] as const) {
    it(`${step} when it has applied 7, its log ends at 8, and it is given a snapshot of ${index}`, () => {
      expect(stepAt(index, ["a", "b"])).to.equal(step);
    });
  }

  it("fails if no other member is left to heal from", () => {
    expect(stepAt(9, ["a"])).to.equal("fails");
  });
});
