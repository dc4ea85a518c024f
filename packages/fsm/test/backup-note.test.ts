import { LOG_FORMAT, MEMBER_USER, backupNoteIn, formatOf } from "@raftkv/fsm";
import { collectState } from "@raftkv/store";
import { expect } from "chai";
import { MachineState } from "../dist/state/machine-state.js";
import { addUser, change, outcome } from "./auth/support.js";
import { TestLog } from "./support/log.js";
import { removeDirectories } from "./support/machine.js";

describe("the command backupNote", () => {
  let log: TestLog;
  const note = (version: number, text: string, user = MEMBER_USER) =>
    log.apply({ kind: "backupNote", version, text }, { user });
  beforeEach(async () => {
    log = await TestLog.open();
    await log.apply({ kind: "settingsChange", settings: { logFormat: LOG_FORMAT } });
  });
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });

  it("takes effect only if its version is the current one plus 1", async () => {
    await note(1, "first");
    await note(1, "a rival");
    await note(3, "too early");
    expect(log.machine.backupNote).to.deep.equal({ version: 1, text: "first" });
    await note(2, "/mnt/bücher");
    expect(log.machine.backupNote).to.deep.equal({ version: 2, text: "/mnt/bücher" });
  });

  it("is denied to an ordinary user", async () => {
    await addUser(log, "root");
    const bob = await addUser(log, "bob");
    await change(log, { kind: "enable" });
    expect(outcome(await note(1, "bob", bob))).to.include("PERMISSION_DENIED");
    await note(1, "a member");
    expect(log.machine.backupNote.text).to.equal("a member");
  });

  it("needs format 9, and has no piece in the metadata before its first use (F10)", async () => {
    expect(formatOf({ kind: "backupNote", version: 1, text: "" })).to.equal(9);
    const state = new MachineState(1, () => null);
    expect((await collectState(state.encode())).has("backup")).to.equal(false);
    state.backupNote = { version: 2, text: "kept" };
    const pieces = await collectState(state.encode());
    expect(backupNoteIn((name) => pieces.get(name) ?? null)).to.deep.equal(state.backupNote);
  });
});
