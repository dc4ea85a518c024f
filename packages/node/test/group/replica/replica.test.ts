import { expect } from "chai";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LOG_FORMAT } from "@raftkv/fsm";
import { codeOf, failure } from "@raftkv/kit";
import { StoreCorruptError } from "@raftkv/store";
import { logIndex } from "raft-ts";
import { Replica } from "../../../dist/group/replica/replica.js";
import { scratchDirectory } from "../../support/scratch-directory.js";

// A `Replica` is a node's store and state machine. `exchange(index)` replaces them with a received snapshot of that
// index. No test here provides such a snapshot.

const damage = new StoreCorruptError("1.ldb", "a table", "noise");

describe("Replica (S10, S12)", () => {
  const directory = scratchDirectory();

  it("hands out no store or snapshot once it is damaged, but still knows the users", async () => {
    const replica = await Replica.open(directory.path, {}, null, LOG_FORMAT);
    expect(replica.store).not.to.equal(null);
    replica.damaged(damage);
    expect([replica.store, replica.users?.enabled]).to.deep.equal([null, false]);
    expect(await failure(replica.openSnapshot())).to.equal(damage);
    await replica.close({ checkpoint: null });
  });

  it("is damaged at the snapshot's index if the received snapshot has vanished", async () => {
    const replica = await Replica.open(directory.path, {}, null, LOG_FORMAT);
    const exchange = replica.exchange(logIndex(9));
    expect(replica.store).to.equal(null);
    await exchange;
    expect([replica.appliedIndex, replica.damage?.expected]).to.deep.equal([9, "the received snapshot"]);
  });

  it("does not take another failure of the exchange for damage", async () => {
    // The exchange renames the received checkpoint, and a directory cannot take the place of a file.
    writeFileSync(join(directory.path, "checkpoint"), "");
    mkdirSync(join(directory.path, "checkpoint.incoming"));
    const unopened = { damage, generation: 2, appliedIndex: 4 };
    const replica = Replica.unopened(directory.path, {}, unopened, LOG_FORMAT);
    expect(await failure(replica.openSnapshot())).to.equal(damage);
    expect(await codeOf(replica.exchange(logIndex(9)))).to.equal("ENOTDIR");
    expect(replica).to.include({ generation: 2, appliedIndex: 4, users: null });
  });
});
