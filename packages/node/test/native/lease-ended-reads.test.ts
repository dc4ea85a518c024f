import { mock } from "node:test";
import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import type { ReadRequest } from "../../dist/group/reads/pending-reads.js";
import { TIMELESS_PERMIT } from "../../dist/group/reads/pending-reads.js";
import type { ReadOperation } from "../../dist/native/reads/reads.js";
import { Reads } from "../../dist/native/reads/reads.js";
import { answerOf, readsOptions } from "../support/reads-over.js";
import { HEAD, RecordingClient, getOf, putOf, rangeOf, txnOf } from "../support/request-values.js";
import { soleLeader } from "../support/sole-leader.js";

const TIME_TO_LIVE = { ...HEAD, op: Op.leaseTimeToLive, lease: 3, withKeys: false };
const READS: Record<string, ReadOperation> = {
  "a get": getOf("k"),
  "a get of a revision that is not there yet": getOf("k", { revision: 99 }),
  "a range": rangeOf(),
  "a transaction that writes nothing": txnOf(),
  "the catalog": { ...HEAD, op: Op.catalog },
  "the list of leases": { ...HEAD, op: Op.leaseList },
  "a lease's time": TIME_TO_LIVE,
  "a lease's keys": { ...TIME_TO_LIVE, withKeys: true },
};

describe("Reads, when the leader lease expires before the reply (R19)", () => {
  const leader = soleLeader(({ write }) =>
    write({ kind: "leaseGrant", ttlMs: 60_000, chosen: { lease: 3, id: 3n } }),
  );

  /** Grants every read under a lease that has ended. A majority confirms a read only after the state has changed. */
  function setUp() {
    const { group, serving, write } = leader();
    const client = new RecordingClient();
    mock.method(group, "read", (read: ReadRequest) => read.granted({ isValid: () => false }));
    mock.method(group, "readByMajority", (read: ReadRequest) => {
      expect(client.told, "nothing is told before that").to.deep.equal([]);
      confirmed.push(write(putOf("k", { lease: 3 })).then(() => read.granted(TIMELESS_PERMIT)));
    });
    const confirmed: Promise<void>[] = [];
    return { client, confirmed, reads: new Reads(readsOptions(() => serving)) };
  }

  for (const [what, request] of Object.entries(READS))
    it(`repeats the read once, confirmed by a majority, for ${what}`, async () => {
      const { client, confirmed, reads } = setUp();
      mock.getter(leader().group, "logTimeMs", () => 1);
      const answer = await answerOf(reads, request, client);
      expect(confirmed).to.have.length(1);
      mock.method(leader().group, "read", (read: ReadRequest) => read.granted(TIMELESS_PERMIT));
      expect(answer).to.deep.equal(await answerOf(reads, request));
    });

  it("needs neither the lease nor a majority for a serializable read", async () => {
    const { confirmed, reads } = setUp();
    expect(await answerOf(reads, getOf("k", { linearizable: false }))).to.be.an("array");
    expect(confirmed).to.deep.equal([]);
  });
});
