import { stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { logIndex, serverId } from "raft-ts";
import { GroupSnapshots } from "../../../dist/group/snapshot/group-snapshots.js";
import { HEALING_TERM } from "../../../dist/group/snapshot/wire.js";
import { scratchDirectory } from "../../support/scratch-directory.js";
import { SILENT } from "../../support/silent-logger.js";
import { standIn } from "../../support/stand-in.js";

// `GroupSnapshots` sends, receives and installs a member's snapshots. A "healing" snapshot replaces a damaged store,
// and a "save" is a client's download. The member has committed index 9, and the snapshot `BASE` is at 10.

const LEADER = serverId("a");
const BASE = { index: 10, configuration: { voters: [LEADER], outgoing: [], learners: [], witnesses: [] } };

describe("GroupSnapshots (R23, S10)", () => {
  afterEach(() => snapshots.stop());
  const clock = stoppedClock();
  const directory = scratchDirectory();
  let status: { commitIndex: number; incomingSnapshot: object | null };
  let actions: string[];
  let snapshots: GroupSnapshots;

  beforeEach(() => {
    status = { commitIndex: 9, incomingSnapshot: BASE };
    actions = [];
    const replica = {
      directory: directory.path,
      appliedIndex: 10,
      damage: null,
      exchange: () => actions.push("exchange"),
      openSnapshot: () => ({ close: () => actions.push("close") }),
    };
    snapshots = new GroupSnapshots(
      standIn({
        group: 1,
        replica,
        savesMax: 1,
        logger: SILENT,
        raft: { status: () => status, expectsSnapshot: (_from: string, term: number) => term === 1 },
        hasRoom: () => true,
        sendBytes() {},
      }),
    );
  });

  // `announce` is the Raft core's order to receive the snapshot, and `begin` is the sender's first message.
  const announce = () => snapshots.task(standIn({ kind: "receive", from: LEADER, term: 1, base: BASE }));
  const begin = (term: number) =>
    snapshots.message(LEADER, standIn({ kind: "begin", term, transfer: 1, base: BASE }));

  it("awaits a leader's snapshot, and shows its progress, until appends have caught up", () => {
    expect(snapshots).to.include({ awaitsLeader: false, progress: null });
    announce();
    begin(1);
    clock.nowMs = 1_000;
    expect(snapshots).to.include({ awaitsLeader: true, progress: "receiving a snapshot: 0 MiB so far" });
    status.commitIndex = 10;
    expect(snapshots).to.include({ awaitsLeader: false, progress: null });
  });

  it("shows the progress of a healing snapshot, of which the core knows nothing", () => {
    status.incomingSnapshot = null;
    snapshots.ask(LEADER, logIndex(10), 0);
    begin(HEALING_TERM);
    clock.nowMs = 1_000;
    expect(snapshots).to.include({ awaitsLeader: false, progress: "receiving a snapshot: 0 MiB so far" });
  });

  it("exchanges the store only if the installation may begin", async () => {
    announce();
    status.incomingSnapshot = null;
    expect(await snapshots.install(standIn(BASE), async () => false)).to.equal(false);
    expect([actions, snapshots.awaitsLeader]).to.deep.equal([[], true]);
    expect(await snapshots.install(standIn(BASE), async () => true)).to.equal(true);
    expect([actions, snapshots.awaitsLeader]).to.deep.equal([["exchange"], false]);
  });

  it("limits the saves at one time, and closes a forbidden one unsent (C7)", async () => {
    // The first callback sends the snapshot, and the second forbids that. The result is false if too many saves are
    // running.
    const save = () =>
      snapshots.save(
        standIn({}),
        async () => void actions.push("sent"),
        async () => false,
        {},
      );
    expect(await Promise.all([save(), save()])).to.deep.equal([true, false]);
    expect(await save()).to.equal(true);
    expect(actions).to.deep.equal(["close", "close"]);
  });
});
