// An entry is authorized when it is applied, against its user's permissions and the owner of its session.
import { MEMBER_USER } from "@raftkv/fsm";
import type { Command } from "@raftkv/fsm";
import { expect } from "chai";
import { withheld } from "../../dist/auth/authorize-entry.js";
import { LOG_FORMAT, PERMISSIONS_FORMAT } from "../../dist/command/log-format.js";
import { refused } from "../../dist/command/result.js";
import type { Around } from "../support/log.js";
import { put, putWith, txn } from "../support/machine.js";
import { openLog } from "../support/open-log.js";
import { addUser, change, outcome, range } from "./support.js";

/** Enables authentication. Ann may use only the keys that start with "a". The lease has a key that is not hers. */
async function setUp(logFormat = LOG_FORMAT) {
  const log = await openLog({ logFormat });
  const foreignLease = await log.grantLease();
  await log.apply(putWith("z", "1", { lease: foreignLease }));
  const root = await addUser(log, "root");
  const ann = await addUser(log, "ann");
  const permission = { access: "readwrite", range: range("a", "b") } as const;
  await change(log, { kind: "roleAllow", name: "ann", permission });
  await change(log, { kind: "enable" });
  const apply = async (command: Command, around: Around) => outcome(await log.apply(command, around));
  return { log, apply, root, ann, foreignLease };
}

describe("authorizeEntry", () => {
  it("A5: reserves a session for the user or member who opened it", async () => {
    const { log, apply, root, ann } = await setUp();
    for (const opener of [ann, MEMBER_USER]) {
      await apply({ kind: "sessionOpen", ttlMs: 10_000 }, { user: opener });
      const request = { session: log.store.applied.index, number: 1, answeredBelow: 1 };
      expect(await apply(put("a", "1"), { ...request, user: root })).to.equal("SESSION_EXPIRED");
      expect(await apply(put("a", "1"), { ...request, user: opener })).to.equal("put");
    }
  });

  it("reports an unknown session as expired, whether or not the command is allowed", async () => {
    const { apply, ann } = await setUp();
    const request = { session: 999, number: 1, answeredBelow: 1, user: ann };
    expect(await apply(put("a", "1"), request)).to.equal("SESSION_EXPIRED");
    expect(await apply(put("z", "1"), request)).to.equal("SESSION_EXPIRED");
  });

  it("A4: denies attaching a key to a foreign lease in any branch of a transaction", async () => {
    const { apply, ann, foreignLease } = await setUp();
    const attach = putWith("a", "1", { lease: foreignLease });
    expect(await apply(txn([], [attach]), { user: ann })).to.equal("PERMISSION_DENIED");
    expect(await apply(txn([], [], [txn([], [attach])]), { user: ann })).to.equal("PERMISSION_DENIED");
    expect(await apply(txn([], [put("a", "1")]), { user: ann })).to.equal("txn");
  });

  it("A4: denies renewing a foreign lease, from the format of permissions on", async () => {
    const renewalIn = async (logFormat: number) => {
      const { apply, ann, foreignLease } = await setUp(logFormat);
      return apply({ kind: "leaseKeepAlive", leases: [foreignLease] }, { user: ann });
    };
    expect(await renewalIn(PERMISSIONS_FORMAT - 1)).to.equal("leaseKeepAlive");
    expect(await renewalIn(PERMISSIONS_FORMAT)).to.equal("PERMISSION_DENIED");
  });
});

describe("withheld, the answer to a retry that is no longer allowed (C1)", () => {
  const DENIAL = refused("PERMISSION_DENIED");
  const CURRENT_REVISION = 9;

  it("is the denial if the first attempt had no effect", () => {
    expect(withheld(refused("KEY_NOT_FOUND"), DENIAL, CURRENT_REVISION)).to.equal(DENIAL);
  });

  it("confirms a first attempt that ran, with its own revision if it has one", () => {
    const ofPut = withheld({ kind: "put", revision: 5, previous: null }, DENIAL, CURRENT_REVISION);
    expect(ofPut).to.deep.equal({ kind: "notKept", revision: 5 });
    const ofAlarm = withheld({ kind: "alarm", changed: true }, DENIAL, CURRENT_REVISION);
    expect(ofAlarm).to.deep.equal({ kind: "notKept", revision: CURRENT_REVISION });
  });
});
