import { expect } from "chai";
import { until } from "@raftkv/kit";
import type { Store } from "@raftkv/store";
import { groupId, logIndex, serverId } from "raft-ts";
import type { Configuration, ServerId } from "raft-ts";
import type { ReplicaDiffersError } from "../../../dist/base/errors.js";
import { PART_LIMITS } from "../../../dist/group/replica/checked-part.js";
import { HashChecks } from "../../../dist/group/replica/hash-checks.js";
import { createLogger } from "../../../dist/log-lines/logger.js";

const [A, B, C] = [serverId("a"), serverId("b"), serverId("c")];
const OWN = "1".repeat(64);
const OTHER = "2".repeat(64);

describe("HashChecks", () => {
  let members: ServerId[];
  let sent: number;
  let differs: ReplicaDiffersError[];
  let checks: HashChecks;

  beforeEach(() => {
    members = [A, B, C];
    sent = 0;
    differs = [];
    const configuration = (): Configuration => ({
      voters: members,
      outgoing: [],
      learners: [],
      witnesses: [],
      autoLeave: false,
      lease: null,
    });
    checks = new HashChecks({
      group: groupId(1),
      self: A,
      version: "1.2.3",
      store: () => ({ hashSlowly: async () => ({ hash: OWN, next: null }) }) as unknown as Store,
      configuration,
      nameOf: String,
      intervalMs: 0,
      partLimits: PART_LIMITS,
      percent: 100,
      send: () => (sent += 1),
      logger: createLogger("silent", "a", () => ({ group: groupId(1), term: 1 })),
      onDiffers: (error) => differs.push(error),
      onFailed: (error) => {
        throw error;
      },
    });
  });
  afterEach(() => checks.stop());

  /** Runs a check at index 7 on replica A, and waits until A has sent its hash. */
  async function hashed(): Promise<void> {
    checks.begin({ index: 7, revision: 3, floor: 0, start: null, state: () => [] });
    await until("it has a hash", async () => sent > 0);
  }

  function reportOtherHash(from: ServerId, version: string): void {
    const facts = { group: groupId(1), index: logIndex(7), hash: OTHER, asks: false, version };
    checks.received(from, { kind: "stateHash", ...facts });
  }

  it("ignores hashes from another version, which may encode the same state differently", async () => {
    await hashed();
    for (const peer of [B, C]) reportOtherHash(peer, "1.3.0");
    expect(differs).to.deep.equal([]);
    expect(checks.state.alarm).to.equal(null);
    for (const peer of [B, C]) reportOtherHash(peer, "1.2.3");
    expect(differs.length).to.equal(1);
  });

  it("clears the alarm when the member with the other hash is removed", async () => {
    members = [A, B];
    await hashed();
    reportOtherHash(B, "1.2.3");
    expect(checks.state.alarm).to.contain("no majority");
    members = [A];
    expect(checks.state.alarm).to.equal(null);
  });
});
