import { expect } from "chai";
import { NOT_CONFIRMED, readRefusal, readableData, watchRefusal } from "../../dist/group/serving.js";
import type { ServingGroup } from "../../dist/group/serving.js";
import { standIn } from "../support/stand-in.js";

// These functions decide whether a node can serve reads and watches, and say why not.

const whyNot = () => "still starting";
// Fakes a healthy member whose log ends at 5. Null in its place is a node that has not started. A witness lacks
// `hasData`, `store` is null during an installation, and a `missedIndex` beyond the log means entries dropped for lack
// of space.
const serving = (group = {}, more = {}): ServingGroup =>
  standIn({
    group: { hasData: true, missedIndex: 0, status: { lastIndex: 5 }, ...group },
    store: "store",
    data: { replica: { machine: "machine" } },
    ...more,
  });

describe("readableData", () => {
  it("needs an open group, a store and a replica", () => {
    expect(readableData(serving())).to.include({ store: "store", machine: "machine" });
    for (const node of [null, serving({}, { store: null }), serving({}, { data: null })])
      expect(readableData(node)).to.equal(null);
  });
});

describe("readRefusal", () => {
  it("names the reason why the node cannot read", () => {
    for (const [node, reason] of [
      [null, "still starting"],
      [serving({ missedIndex: 5 }), NOT_CONFIRMED],
      [serving({ missedIndex: 6 }), "no disk space"],
      [serving({ missedIndex: 1, status: { lastIndex: 0 } }), "no disk space"],
      [serving({ data: { snapshots: { lacksRoom: true } } }), "no disk space"],
      [serving({ data: { snapshots: { progress: "half way" } } }), "half way"],
      [serving({ hasData: false }), "witness"],
      [serving({}, { store: null }), "installing"],
    ] as const)
      expect(readRefusal(node, whyNot).message).to.include(reason);
  });
});

describe("watchRefusal", () => {
  it("refuses before the start and on a witness, but not while a snapshot is installed", () => {
    expect(watchRefusal(null, whyNot)?.message).to.equal("still starting");
    expect(watchRefusal(serving({ hasData: false }), whyNot)?.message).to.include("witness");
    expect(watchRefusal(serving({}, { store: null }), whyNot)).to.equal(null);
  });
});
