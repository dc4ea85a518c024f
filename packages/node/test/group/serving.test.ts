// These functions decide whether a node can serve reads and watches, and say why not.
import { mock } from "node:test";
import { expect } from "chai";
import { readRefusal, readableData, watchRefusal } from "../../dist/group/serving.js";
import { soleLeader } from "../support/sole-leader.js";

const whyNot = () => "still starting";

describe("the refusals of reads and watches", () => {
  const leader = soleLeader();
  afterEach(() => void (leader().group.missedIndex = 0));

  it("need an open group, a store and a replica, and name what is missing", () => {
    const { group, machine, serving, store } = leader();
    const installing = { ...serving, store: null };
    expect(readableData(serving)).to.include({ store, machine });
    for (const node of [null, installing, { ...serving, data: null }])
      expect(readableData(node)).to.equal(null);
    expect(readRefusal(null, whyNot).message).to.equal(whyNot());
    expect(watchRefusal(null, whyNot)?.message).to.equal(whyNot());
    expect(readRefusal(installing, whyNot).message).to.include("installing");
    expect(watchRefusal(installing, whyNot)).to.equal(null);
    mock.getter(group, "hasData", () => false);
    for (const refusal of [readRefusal, watchRefusal])
      expect(refusal(serving, whyNot)?.message).to.include("witness");
  });

  it("tell a member without a leader from one that has no room, or that receives a snapshot", () => {
    const { group, serving } = leader();
    const snapshots = group.data?.snapshots ?? expect.fail();
    const reason = () => readRefusal(serving, whyNot).message;
    group.missedIndex = group.status.lastIndex;
    expect(reason()).to.contain("no leader confirmed");
    group.missedIndex += 1;
    expect(reason()).to.include("no disk space");
    group.missedIndex = 0;
    mock.getter(snapshots, "lacksSpace", () => true);
    expect(reason()).to.include("no disk space");
    mock.getter(snapshots, "progress", () => "half way");
    expect(reason()).to.include("half way");
  });
});
