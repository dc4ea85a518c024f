// `ByteBudget` limits the bytes of the writes in flight. `take` grants a write a permit or queues it, and `give`
// returns the permit.
import { expect } from "chai";
import { logIndex, term } from "raft-ts";
import { byTier, seeds } from "@raftkv/kit";
import { ByteBudget } from "../../dist/pace/byte-budget.js";
import type { Permitted } from "../../dist/pace/byte-budget.js";
import type { ClientProposal } from "../../dist/group/writes/client-proposal.js";
import type { LogProposal } from "../../dist/group/writes/log-proposal.js";
import { PendingWrites } from "../../dist/group/writes/pending-writes.js";
import { proposalOf, told } from "../support/proposals.js";

interface Holder extends Permitted {
  readonly name: number;
}

const holder = (name: number, bytes: number, expiresAtMs = Infinity): Holder => ({
  name,
  bytes,
  expiresAtMs,
  permitted: false,
});

function budgetOf(limitBytes: number, waitingBytesMax = Infinity) {
  const granted: Holder[] = [];
  const budget = new ByteBudget<Holder>({
    limitBytes,
    waitingBytesMax,
    onGranted: (one) => granted.push(one),
  });
  return { budget, granted };
}

const names = (holders: readonly Holder[]): number[] => holders.map(({ name }) => name);

describe("ByteBudget (C2)", () => {
  it("grants permits in order of arrival, even if a later and smaller write would fit", () => {
    const { budget, granted } = budgetOf(100);
    const [first, large, small] = [holder(1, 60), holder(2, 50), holder(3, 10)];
    expect([first, large, small].map((one) => budget.take(one))).to.deep.equal([
      "granted",
      "waiting",
      "waiting",
    ]);
    expect(budget.inflightBytes).to.equal(60);
    budget.give(first);
    expect(names(granted)).to.deep.equal([2, 3]);
    expect(budget.inflightBytes).to.equal(60);
    expect(budget.waiting).to.equal(0);
  });

  it("grants a write above the limit when nothing else is in flight", () => {
    const { budget, granted } = budgetOf(10);
    const [large, next] = [holder(1, 50), holder(2, 1)];
    expect(budget.take(large)).to.equal("granted");
    expect(budget.take(next)).to.equal("waiting");
    budget.give(large);
    expect(names(granted)).to.deep.equal([2]);
  });

  it("ignores a permit that is returned a second time", () => {
    const { budget } = budgetOf(100);
    const [first, second] = [holder(1, 60), holder(2, 30)];
    budget.take(first);
    budget.take(second);
    budget.give(first);
    budget.give(first);
    expect(budget.inflightBytes).to.equal(30);
  });

  it("answers 'full' and queues nothing beyond waitingBytesMax (C7)", () => {
    const { budget } = budgetOf(10, 1_000);
    budget.take(holder(1, 10));
    expect(budget.take(holder(2, 700))).to.equal("waiting");
    expect(budget.take(holder(3, 700))).to.equal("full");
    expect(budget.waiting).to.equal(1);
  });

  it("removes expired writes from the queue, and grants those that they blocked", () => {
    const { budget, granted } = budgetOf(100);
    budget.take(holder(1, 60));
    budget.take(holder(2, 90, 20));
    budget.take(holder(3, 40, 30));
    expect(names(budget.expire(19))).to.deep.equal([]);
    expect(names(budget.expire(20))).to.deep.equal([2]);
    expect(names(granted)).to.deep.equal([3]);
    expect(names(budget.expire(1_000))).to.deep.equal([]);
  });

  it("scans a long queue for deadlines only now and then, but expires its head at once (C5)", () => {
    const { budget } = budgetOf(10);
    let looks = 0;
    const waiting = (name: number, bytes: number, expiresAtMs: number): Holder => ({
      ...holder(name, bytes),
      get expiresAtMs() {
        looks += 1;
        return expiresAtMs;
      },
    });
    const first = holder(0, 10);
    budget.take(first);
    // A queue of this length is scanned every 50 ms. A scan reads each deadline up to twice, so the three scans from
    // 1,001 to 1,101 ms stay below `7 * count` reads.
    const count = 50 * 1024;
    // The even writes have a distant deadline. The odd ones expire one by one, 2 ms apart.
    for (let name = 1; name <= count; name += 1)
      budget.take(waiting(name, 10, name % 2 === 0 ? 1e9 : 1_000 + name));
    looks = 0;
    const expired: number[] = [];
    for (let nowMs = 1_001; nowMs <= 1_101; nowMs += 1) expired.push(...names(budget.expire(nowMs)));
    expect(looks, "a hundred milliseconds, three looks at all").to.be.below(7 * count);
    expect(names(budget.expire(1_151)), "none is forgotten").to.have.length(25);
    expect(expired).to.have.length(51);
    // Here the head of the queue expires before the next full scan is due.
    const { budget: other, granted } = budgetOf(10);
    other.take(first);
    for (let name = 1; name <= count; name += 1) other.take(holder(name, 10, name === 9 ? 5 : 20));
    expect(names(other.expire(10))).to.deep.equal([9]);
    expect(names(other.expire(20))).to.have.length(count - 1);
    expect(names(granted)).to.deep.equal([]);
    expect(other.waiting).to.equal(0);
  });

  it("does not overflow the stack if 100,000 waiting writes return their permits synchronously", () => {
    const ended: number[] = [];
    const budget: ByteBudget<Holder> = new ByteBudget({
      limitBytes: 1,
      waitingBytesMax: Infinity,
      onGranted: (one) => {
        ended.push(one.name);
        budget.give(one);
      },
    });
    const first = holder(0, 1);
    budget.take(first);
    for (let name = 1; name <= 100_000; name += 1) budget.take(holder(name, 1));
    budget.give(first);
    expect(ended).to.have.length(100_000);
    expect([budget.inflightBytes, budget.waiting]).to.deep.equal([0, 0]);
  });
});

/** A small generator with a seed, so that a failing run can be repeated. */
function random(seed: number): (below: number) => number {
  let state = (seed * 2 + 1) >>> 0;
  return (below) => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) % below;
  };
}

/**
 * Runs 300 random steps, each of which submits a write, applies one, lets time pass, disconnects a client or changes
 * the leader. The budget must always equal the permits held, and each write must get exactly one reply.
 */
function runSchedule(seed: number): void {
  const pick = random(seed);
  const { answers, origin } = told();
  const gone = told();
  const origins = [origin, gone.origin];
  const limitBytes = 100 + pick(400);
  const waitingBytesMax = 2_000;
  const writes = new PendingWrites();
  const inLog: ClientProposal[] = [];
  let lastIndex = 0;
  let inTerm = 1;
  let nowMs = 0;
  let asked = 0;
  let turnedAway = 0;
  let lastIn = 0;
  const append = (proposal: ClientProposal): void => {
    expect(proposal.requestId, "first come first served").to.be.greaterThan(lastIn);
    lastIn = proposal.requestId;
    inLog.push(proposal);
    lastIndex += 1;
    const firstIndex = logIndex(lastIndex);
    writes.add({
      firstIndex,
      term: term(inTerm),
      proposals: [proposal],
      kind: "command",
      configuration: null,
    });
  };
  const budget = new ByteBudget<ClientProposal>({ limitBytes, waitingBytesMax, onGranted: append });
  const refuse = (proposals: readonly LogProposal[]): void => {
    for (const proposal of proposals) {
      proposal.refused({ code: "OVERLOADED", message: "", leader: null, retryAfterMs: 1 });
    }
  };
  const check = (): void => {
    let held = 0;
    for (const proposal of inLog) if (proposal.permitted) held += proposal.bytes;
    expect(budget.inflightBytes, "what is in flight is what is held").to.equal(held);
    expect(held).to.be.at.most(limitBytes);
  };
  let applied = 0;
  /** Applies the next index with an entry of the term `winner`. A write proposed there in another term is lost. */
  const applyOne = (winner: number): void => {
    if (applied >= lastIndex) return;
    applied += 1;
    const result = { kind: "put", revision: applied, previous: null } as const;
    writes.applied(logIndex(applied), term(winner), result, (lost) => refuse([lost]));
  };
  for (let step = 0; step < 300; step += 1) {
    switch (pick(8)) {
      case 0:
      case 1:
      case 2: {
        asked += 1;
        const proposal = proposalOf(origins[pick(2)] ?? origin, asked, {
          bytes: 1 + pick(limitBytes),
          expiresAtMs: nowMs + 1 + pick(40),
          budget,
        });
        const answer = budget.take(proposal);
        if (answer === "granted") append(proposal);
        if (answer === "full") {
          turnedAway += 1;
          refuse([proposal]);
        }
        break;
      }
      case 3:
      case 4:
        applyOne(inTerm);
        break;
      case 5:
        nowMs += pick(20);
        refuse(budget.expire(nowMs));
        writes.tick(nowMs);
        break;
      case 6:
        refuse(budget.remove((waiting) => waiting.origin === gone.origin));
        break;
      default:
        // The leader changes. The unapplied writes are either lost to the new leader's entries, or overwritten later.
        inTerm += 1;
        refuse(budget.remove(() => true));
        if (pick(2) === 0) for (let left = lastIndex - applied; left > 0; left -= 1) applyOne(inTerm);
        else lastIndex = applied;
    }
    check();
  }
  refuse(budget.remove(() => true));
  writes.abandon();
  expect([budget.inflightBytes, budget.waiting], "nothing leaks").to.deep.equal([0, 0]);
  expect(answers.length + gone.answers.length, "each is told exactly once").to.equal(asked);
  expect(turnedAway).to.be.lessThan(asked);
}

describe("permits come back on every path (C2)", () => {
  it("no random schedule of replies, deadlines, disconnects and leader changes leaks a permit", () => {
    for (const seed of seeds(byTier(40, 200), 1)) {
      try {
        runSchedule(seed);
      } catch (error) {
        throw new Error(`seed ${seed}: RAFTKV_SEED=${seed} npx mocha -g "permits come back"`, {
          cause: error,
        });
      }
    }
  });
});
