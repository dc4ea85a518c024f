// `decide` executes a command whose data has been loaded. These tests apply undos to a real store.
import { expect } from "chai";
import { bytes, put } from "../support/machine.js";
import { giveAwayKeysFrom, openLog, putAll, storedValue } from "../support/open-log.js";

/** Changes the keys a and z from "old" to "new". `undo` takes that back, for both keys or for neither. */
async function setUp() {
  const log = await openLog();
  const keys = ["a", "z"];
  await putAll(log, keys, "old");
  const revision = await putAll(log, keys, "new");
  const changes = keys.map((key) => ({ key: bytes(key), revision }));
  return { log, undo: () => log.apply({ kind: "undo", changes, isPartial: false }) };
}

describe("decide, for an undo (F14)", () => {
  it("goes ahead if a key already has its earlier value", async () => {
    const { log, undo } = await setUp();
    await log.apply(put("z", "old"));
    expect(await undo()).to.deep.include({ verdicts: ["restore", "done"] });
    expect(storedValue(log, "a")).to.equal("old");
  });

  it("restores nothing if a key has been given another value", async () => {
    const { log, undo } = await setUp();
    await log.apply(put("z", "newer"));
    expect(await undo()).to.deep.include({ verdicts: ["restore", "changed"] });
    expect(storedValue(log, "a")).to.equal("new");
  });

  it("is refused if a key belongs to another group", async () => {
    const { log, undo } = await setUp();
    await giveAwayKeysFrom(log, "m");
    expect(await undo()).to.include({ code: "WRONG_ROUTE" });
    expect(storedValue(log, "a")).to.equal("new");
  });
});
