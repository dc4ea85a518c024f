// An append adds a chunk of records to a stream, alone or in a transaction, and creates the stream if there is none.
import { closeWithTest } from "@raftkv/kit";
import { expect } from "chai";
import { MachineState } from "../../dist/state/machine-state.js";
import { evaluateAppend } from "../../dist/stream/append.js";
import { Stream } from "../../dist/stream/stream.js";
import { bytes, removeDirectories, txn } from "../support/machine.js";
import { append, codeOf, create, infoOf, upgradedLog } from "../support/streams.js";

async function setUp() {
  closeWithTest({ close: removeDirectories });
  return closeWithTest(await upgradedLog());
}

describe("an append (F7)", () => {
  it("counts only a new stream against streamsMax, and that only once", async () => {
    const log = await setUp();
    await log.apply({ kind: "settingsChange", settings: { streamsMax: 3 } });
    await log.apply(create("old"));
    const appends = ["old", "new", "new", "last", "last", "old"].map((name) => append(name, ["a"]));
    expect(codeOf(await log.apply(txn([], appends)))).to.equal("txn");
    expect(codeOf(await log.apply(txn([], [append("old", ["b"])])))).to.equal("txn");
    expect(codeOf(await log.apply(append("surplus", ["a"])))).to.equal("TOO_LARGE");
  });

  it("leaves the stream's beginning where it is", async () => {
    const log = await setUp();
    await log.apply(append("s", ["a"], { timestampMs: 10 }));
    await log.apply(append("s", ["b"], { timestampMs: 20 }));
    expect(await infoOf(log, "s")).to.include({ firstTimestampMs: 10, lastTimestampMs: 20 });
  });

  it("is refused while the stream is being deleted", () => {
    const stream = Object.assign(new Stream(1, bytes("s"), 0), { isDeleting: true });
    const result = evaluateAppend(append("s", ["a"]), stream, {} as never, new MachineState(1, () => null));
    expect(codeOf(result)).to.equal("STREAM_DELETING");
  });
});
