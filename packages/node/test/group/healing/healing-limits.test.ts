// `Healing` replaces a damaged store with another member's snapshot. `takes` reports damage to it, and returns false if
// that is fatal. `replaced` reports that a snapshot was installed, and returns false if `replica.damage` shows that
// this snapshot is damaged too.
import { expect } from "chai";
import { readdirSync, rmSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { temporaryDirectory } from "@raftkv/kit";
import { StoreCorruptError } from "@raftkv/store";
import { logIndex } from "raft-ts";
import { Healing } from "../../../dist/group/healing/healing.js";
import { standIn } from "../../support/stand-in.js";

const ignore = () => undefined;
const newDamage = () => new StoreCorruptError("table", "a checksum", "another");

describe("Healing, at its limits (R26, W15)", () => {
  let directory: string;

  beforeEach(() => {
    directory = temporaryDirectory({ disk: true });
  });

  afterEach(() => rmSync(directory, { recursive: true }));

  /** Builds a member that may heal once, and that has a snapshot at index 5 ready. */
  function member(options = {}) {
    const events: string[] = [];
    const replica = {
      directory,
      generation: 1,
      appliedIndex: 5,
      store: {} as object | null,
      damage: null as Error | null,
      damaged: ignore,
      discard: async () => events.push("discarded"),
    };
    const snapshots = {
      healingBase: { index: 5 },
      storeDamaged: ignore,
      retry: ignore,
      install: async () => true,
    };
    const healing = new Healing(
      standIn({
        self: "A",
        healingsMax: 1,
        replica,
        snapshots,
        raft: {
          status: () => ({ appliedIndex: 5 }),
          mayRestoreStore: () => true,
          configuration: { voters: ["A", "B"], outgoing: [], learners: [], witnesses: [] },
        },
        applier: { appliedIndex: 5, suspend: ignore, resume: ignore },
        logger: { info: ignore, warn: ignore, error: ignore },
        step: ignore,
        isStopped: () => false,
        onBegun: () => events.push("begun"),
        onInstalled: () => events.push("installed"),
        onFailed: () => events.push("failed"),
        ...options,
      }),
    );
    return { events, healing, replica, snapshots };
  }

  it("ignores a late report of healed damage, and fails at new damage beyond the limit", () => {
    const { events, healing, replica } = member();
    const damage = newDamage();
    healing.takes(damage);
    healing.replaced(logIndex(5));
    expect([healing.takes(damage), healing.takes(newDamage())]).to.deep.equal([true, false]);
    replica.damage = newDamage();
    healing.tick(0);
    expect(events).to.deep.equal(["begun", "failed"]);
  });

  it("starts if the leader's snapshot is damaged, and counts a second such one against the limit", async () => {
    const { events, healing, replica } = member();
    replica.damage = newDamage();
    expect(healing.replaced(logIndex(5))).to.equal(false);
    healing.tick(0);
    await setImmediate();
    expect(events).to.deep.equal(["begun", "failed"]);
  });

  it("goes on until a snapshot is really installed", async () => {
    const { healing, snapshots } = member();
    healing.takes(newDamage());
    for (const isInstalled of [false, true]) {
      snapshots.install = async () => isInstalled;
      healing.tick(0);
      await setImmediate();
      expect(healing.isUnderWay).to.equal(!isInstalled);
    }
  });

  it("deletes a store to make room without counting that as damage", () => {
    const { events, healing } = member();
    healing.giveUpStore();
    expect(events).to.deep.equal(["discarded", "begun"]);
    expect(healing.reason).to.include("given up");
    healing.replaced(logIndex(5));
    expect(healing).to.include({ healed: 0, reason: null });
  });

  it("does not mark a store as given up if it has none, may not heal, or stops", () => {
    const withoutStore = member();
    withoutStore.replica.store = null;
    for (const { healing } of [withoutStore, member({ healingsMax: 0 }), member({ isStopped: () => true })])
      healing.giveUpStore();
    expect(readdirSync(directory)).to.deep.equal([]);
  });
});
