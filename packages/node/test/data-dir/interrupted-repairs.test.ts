import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { LOG_FORMAT } from "@raftkv/fsm";
import { failure, temporaryDirectory } from "@raftkv/kit";
import { parseNodeOptions } from "@raftkv/node";
import { StoreCorruptError, peekCheckpoint } from "@raftkv/store";
import { expect } from "chai";
import { finishRetiring } from "../../dist/damaged-log.js";
import { openRecord, readRecord, saveRecord } from "../../dist/data-dir/identity.js";
import { beginMoveAside, finishMoveAside, isMovingAside } from "../../dist/data-dir/move-aside.js";
import { saveDamageNote } from "../../dist/group/healing/damage-note.js";
import { openReplica } from "../../dist/group/healing/open-replica.js";
import type { OpenReplicaOptions } from "../../dist/group/healing/open-replica.js";
import { RunMark } from "../../dist/group/healing/run-mark.js";
import type { Logger } from "../../dist/log-lines/logger.js";

describe("a start after a crash in the middle of a repair", () => {
  let dir: string;
  beforeEach(() => (dir = temporaryDirectory()));
  afterEach(() => rmSync(dir, { recursive: true, force: true }));

  /** Creates the parent folders of a path in the data directory, and returns its full path. */
  const place = (path: string): string => {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    return join(dir, path);
  };

  // A node with a damaged log moves its files (OLD) into a folder, by one rename for each of MOVES, and then takes a
  // new server id. It must not touch STAYING.
  const OLD = ["wal/1.wal", "wal/2.wal", "groups/1/checkpoint"];
  const STAYING = ["wal/lost+found", "wal/damaged-earlier", "wal/before-restore-1"];
  const MOVES = ["wal/1.wal", "wal/2.wal", "groups/1"];

  for (const steps of [0, 1, 2, 3, 4]) {
    it(`finishes moving a damaged log aside after ${steps} steps, and loses no file (R32)`, async () => {
      const options = parseNodeOptions(
        {
          name: "n1",
          dataDir: dir,
          init: true,
          listenClient: "127.0.0.1:7401",
          listenPeer: "127.0.0.1:7501",
          initialCluster: "n1=127.0.0.1:7501",
        },
        {},
      );
      const old = { ...openRecord(options, false), clusterId: "c".repeat(32) };
      saveRecord(dir, old);
      for (const file of [...OLD, ...STAYING]) writeFileSync(place(file), "");
      const aside = `damaged-${old.serverId}`;
      beginMoveAside(dir);
      let successor: string | null = null;
      if (steps > MOVES.length) {
        // Only the last step is missing, so the new server exists and must stay.
        finishMoveAside(options);
        renameSync(join(dir, aside, "node.json"), join(dir, "node.json.damaged"));
        successor = readRecord(dir).serverId;
      } else for (const path of MOVES.slice(0, steps)) renameSync(join(dir, path), place(join(aside, path)));

      await finishRetiring(options, {});
      const record = readRecord(dir);
      expect(record).to.include({ start: "join", begun: false, clusterId: null, rejoins: old.clusterId });
      expect(record.serverId)
        .to.equal(successor ?? record.serverId)
        .and.not.equal(old.serverId);
      const kept = [...[...OLD, "node.json"].map((file) => join(aside, file)), ...STAYING];
      expect(kept.filter((file) => !existsSync(join(dir, file)))).to.deep.equal([]);
      expect(OLD.filter((file) => existsSync(join(dir, file)))).to.deep.equal([]);
      expect(isMovingAside(dir)).to.equal(false);
    });
  }

  describe("of a damaged store (S12)", () => {
    const DAMAGE = new StoreCorruptError("7.ldb", "a checksum", "another");
    const logger = { info() {}, warn() {} } as unknown as Logger;
    const open = (more: Partial<OpenReplicaOptions> = {}) =>
      openReplica({
        directory: dir,
        storeOptions: {},
        logBase: { index: 0, term: 0 },
        logFormat: LOG_FORMAT,
        mayHeal: true,
        runMark: new RunMark(dir),
        logger,
        ...more,
      });
    /** Creates an intact store, and returns its generation. */
    const create = async (): Promise<number> => {
      await (await open()).store?.close({ checkpoint: () => Promise.resolve() });
      return (await peekCheckpoint(dir))?.generation ?? NaN;
    };

    // The note, damaged.json, names the generation of the store that is damaged. Each case has a title, a function that
    // sets up the files as the crash left them, and the expected state after the next start.
    const CASES: [string, (generation: number) => unknown, { isServing: boolean; isNoted: boolean }][] = [
      [
        "the damage was noted",
        (own) => saveDamageNote(dir, own, DAMAGE),
        { isServing: false, isNoted: true },
      ],
      [
        "the note was torn",
        () => writeFileSync(place("damaged.json"), '{"gen'),
        { isServing: false, isNoted: true },
      ],
      [
        "the store was replaced",
        (own) => saveDamageNote(dir, own - 1, DAMAGE),
        { isServing: true, isNoted: false },
      ],
      [
        "the damage was noted, and the checkpoint is lost",
        (own) => saveDamageNote(dir, own, DAMAGE) && rmSync(place("checkpoint")),
        { isServing: false, isNoted: true },
      ],
    ];
    for (const [what, crash, expected] of CASES) {
      it(`${expected.isServing ? "serves" : "goes on healing"} if ${what}`, async () => {
        crash(await create());
        const { store } = await open();
        await store?.close();
        const isNoted = readdirSync(dir).includes("damaged.json");
        expect({ isServing: store !== null, isNoted }).to.deep.equal(expected);
      });
    }

    it("ignores the note if no member could heal the store, and fails if there is no log", async () => {
      saveDamageNote(dir, await create(), DAMAGE);
      expect(await failure(open({ logBase: null }))).to.be.instanceOf(StoreCorruptError);
      const { store } = await open({ mayHeal: false });
      await store?.close();
      expect(store).to.not.equal(null);
    });
  });
});
