// `ByteBudget` limits the bytes of the writes in flight. `take` grants a write a permit or queues it, and `give`
// returns the permit.
import { expect } from "chai";
import { logIndex, term } from "raft-ts";
import { byTier, seeds } from "@raftkv/kit";
import { ByteBudget } from "../../dist/scheduling/byte-budget.js";
import type { Permitted } from "../../dist/scheduling/byte-budget.js";
import type { ClientProposal } from "../../dist/group/writes/client-proposal.js";
import type { LogProposal } from "../../dist/group/writes/log-proposal.js";
import { PendingWrites } from "../../dist/group/writes/pending-writes.js";
import { proposalOf, told } from "../support/proposals.js";

interface Holder extends Permitted {
  readonly name: number;
}

const holder = (name: number, { bytes = 0, expiresAtMs = Infinity }): Holder => ({
  name,
  bytes,
  expiresAtMs,
  permitted: false,
});

function budgetOf({ limitBytes = 0, waitingBytesMax = Infinity }) {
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
    const { budget, granted } = budgetOf({ limitBytes: 100 });
    const first = holder(1, { bytes: 60 });
    expect(budget.take(first)).to.equal("granted");
    expect(budget.take(holder(2, { bytes: 50 }))).to.equal("waiting");
    expect(budget.take(holder(3, { bytes: 10 }))).to.equal("waiting");
    expect(budget.inflightBytes).to.equal(60);
    budget.give(first);
    expect(names(granted)).to.deep.equal([2, 3]);
    expect(budget.inflightBytes).to.equal(50 + 10);
    expect(budget.waiting).to.equal(0);
  });

  it("grants a write above the limit when nothing else is in flight", () => {
    const { budget, granted } = budgetOf({ limitBytes: 10 });
    const [large, next] = [holder(1, { bytes: 50 }), holder(2, { bytes: 1 })];
    expect(budget.take(large)).to.equal("granted");
    expect(budget.take(next)).to.equal("waiting");
    budget.give(large);
    expect(names(granted)).to.deep.equal([2]);
  });

  it("ignores a permit that is returned a second time", () => {
    const { budget } = budgetOf({ limitBytes: 100 });
    const [first, second] = [holder(1, { bytes: 60 }), holder(2, { bytes: 30 })];
    budget.take(first);
    budget.take(second);
    budget.give(first);
    budget.give(first);
    expect(budget.inflightBytes).to.equal(30);
  });

  it("answers 'full' and queues nothing beyond waitingBytesMax (C7)", () => {
    const { budget } = budgetOf({ limitBytes: 10, waitingBytesMax: 1_000 });
    budget.take(holder(1, { bytes: 10 }));
    expect(budget.take(holder(2, { bytes: 700 }))).to.equal("waiting");
    expect(budget.take(holder(3, { bytes: 700 }))).to.equal("full");
    expect(budget.waiting).to.equal(1);
  });

  it("lets the queue fill up exactly, counting 256 bytes of overhead for a write (C7)", () => {
    const { budget } = budgetOf({ limitBytes: 10, waitingBytesMax: 700 + 256 });
    budget.take(holder(1, { bytes: 10 }));
    expect(budget.take(holder(2, { bytes: 701 }))).to.equal("full");
    expect(budget.take(holder(3, { bytes: 700 }))).to.equal("waiting");
  });

  it("removes expired writes from the queue, and grants those that they blocked", () => {
    const { budget, granted } = budgetOf({ limitBytes: 100 });
    budget.take(holder(1, { bytes: 60 }));
    budget.take(holder(2, { bytes: 90, expiresAtMs: 20 }));
    budget.take(holder(3, { bytes: 40, expiresAtMs: 30 }));
    expect(names(budget.expire(19))).to.deep.equal([]);
    expect(names(budget.expire(20))).to.deep.equal([2]);
    expect(names(granted)).to.deep.equal([3]);
    expect(names(budget.expire(1_000))).to.deep.equal([]);
  });

  // The time between two full scans for deadlines grows with the queue. At this length it is 50 ms.
  const LONG_QUEUE = 50 * 1024;

  it("scans a long queue for deadlines only now and then, but forgets none (C5)", () => {
    const { budget } = budgetOf({ limitBytes: 10 });
    budget.take(holder(0, { bytes: 10 }));
    let deadlineReads = 0;
    for (let name = 1; name <= LONG_QUEUE; name += 1) {
      // The odd writes expire 2 ms apart, at 1,001 ms, 1,003 ms and so on. The even ones outlast the test.
      const expiresAtMs = name % 2 === 1 ? 1_000 + name : 1e9;
      budget.take({
        ...holder(name, { bytes: 10 }),
        get expiresAtMs() {
          deadlineReads += 1;
          return expiresAtMs;
        },
      });
    }

    deadlineReads = 0;
    const expired: Holder[] = [];
    for (let nowMs = 1_001; nowMs <= 1_101; nowMs += 1) expired.push(...budget.expire(nowMs));
    // There were three scans, and a scan reads each deadline up to twice.
    expect(deadlineReads).to.be.below((3 * 2 + 1) * LONG_QUEUE);
    expect(names(expired)).to.have.length(1 + 100 / 2);
    expect(names(budget.expire(1_101 + 50))).to.have.length(50 / 2);
  });

  it("expires the head of a long queue at once, before the next scan is due (C5)", () => {
    const { budget, granted } = budgetOf({ limitBytes: 10 });
    budget.take(holder(0, { bytes: 10 }));
    for (let name = 1; name <= LONG_QUEUE; name += 1)
      budget.take(holder(name, { bytes: 10, expiresAtMs: name === 9 ? 5 : 20 }));
    expect(names(budget.expire(10)), "a full scan").to.deep.equal([9]);
    expect(names(budget.expire(20))).to.have.length(LONG_QUEUE - 1);
    expect(names(granted)).to.deep.equal([]);
    expect(budget.waiting).to.equal(0);
  });

  it("between two scans, expires only the writes in front whose deadline has come (C5)", () => {
    const { budget } = budgetOf({ limitBytes: 10 });
    budget.take(holder(0, { bytes: 10 }));
    const deadlinesMs = [10, 20, 21, 20];
    for (let name = 1; name <= LONG_QUEUE; name += 1)
      budget.take(holder(name, { bytes: 10, expiresAtMs: deadlinesMs[name - 1] ?? Infinity }));
    expect(names(budget.expire(10)), "a full scan").to.deep.equal([1]);
    expect(names(budget.expire(20))).to.deep.equal([2]);
    expect(names(budget.expire(21))).to.deep.equal([3, 4]);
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
    const first = holder(0, { bytes: 1 });
    budget.take(first);
    for (let name = 1; name <= 100_000; name += 1) budget.take(holder(name, { bytes: 1 }));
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

function refuseAll(proposals: readonly LogProposal[]): void {
  for (const proposal of proposals)
    proposal.refused({ code: "OVERLOADED", message: "", leader: null, retryAfterMs: 1 });
}

/** A leader's write path under random events: a write takes a permit, enters the log, and is applied or lost. */
class RandomLeader {
  readonly #below: (limit: number) => number;
  readonly #limitBytes: number;
  readonly #budget: ByteBudget<ClientProposal>;
  readonly #pending = new PendingWrites();
  // A client is an `origin` for writes, with the `answers` that it has got.
  readonly #steadyClient = told();
  readonly #leavingClient = told();
  readonly #appended: ClientProposal[] = [];
  #lastIndex = 0;
  #appliedIndex = 0;
  #term = 1;
  #nowMs = 0;
  #submitted = 0;
  #turnedAway = 0;

  constructor(seed: number) {
    this.#below = random(seed);
    this.#limitBytes = 100 + this.#below(400);
    this.#budget = new ByteBudget<ClientProposal>({
      limitBytes: this.#limitBytes,
      waitingBytesMax: 2_000,
      onGranted: (proposal) => this.#append(proposal),
    });
  }

  takeStep(): void {
    const roll = this.#below(8);
    if (roll <= 2) this.#submit();
    else if (roll <= 4) this.#applyNext();
    else if (roll === 5) this.#passTime();
    else if (roll === 6) this.#disconnectClient();
    else this.#changeLeader();
  }

  checkBudgetEqualsPermits(): void {
    let heldBytes = 0;
    for (const proposal of this.#appended) if (proposal.permitted) heldBytes += proposal.bytes;
    expect(this.#budget.inflightBytes, "what is in flight is what is held").to.equal(heldBytes);
    expect(heldBytes).to.be.at.most(this.#limitBytes);
  }

  stop(): void {
    refuseAll(this.#budget.remove(() => true));
    this.#pending.abandon();
  }

  checkNothingIsLeft(): void {
    expect([this.#budget.inflightBytes, this.#budget.waiting], "nothing leaks").to.deep.equal([0, 0]);
    const answers = this.#steadyClient.answers.length + this.#leavingClient.answers.length;
    expect(answers, "each is told exactly once").to.equal(this.#submitted);
    expect(this.#turnedAway).to.be.lessThan(this.#submitted);
  }

  #submit(): void {
    this.#submitted += 1;
    const { origin } = this.#below(2) === 0 ? this.#steadyClient : this.#leavingClient;
    const proposal = proposalOf(origin, this.#submitted, {
      bytes: 1 + this.#below(this.#limitBytes),
      expiresAtMs: this.#nowMs + 1 + this.#below(40),
      budget: this.#budget,
    });
    const answer = this.#budget.take(proposal);
    if (answer === "granted") this.#append(proposal);
    if (answer === "full") {
      this.#turnedAway += 1;
      refuseAll([proposal]);
    }
  }

  #append(proposal: ClientProposal): void {
    const previousId = this.#appended.at(-1)?.requestId ?? 0;
    expect(proposal.requestId, "first come first served").to.be.greaterThan(previousId);
    this.#appended.push(proposal);
    this.#lastIndex += 1;
    this.#pending.add({
      firstIndex: logIndex(this.#lastIndex),
      term: term(this.#term),
      proposals: [proposal],
      kind: "command",
      configuration: null,
    });
  }

  /** Applies the next index with an entry of the current term. A write proposed there in another term is lost. */
  #applyNext(): void {
    if (this.#appliedIndex >= this.#lastIndex) return;
    this.#appliedIndex += 1;
    const result = { kind: "put", revision: this.#appliedIndex, previous: null } as const;
    this.#pending.applied(logIndex(this.#appliedIndex), term(this.#term), result, (lost) =>
      refuseAll([lost]),
    );
  }

  #passTime(): void {
    this.#nowMs += this.#below(20);
    refuseAll(this.#budget.expire(this.#nowMs));
    this.#pending.tick(this.#nowMs);
  }

  #disconnectClient(): void {
    refuseAll(this.#budget.remove(({ origin }) => origin === this.#leavingClient.origin));
  }

  /** The unapplied writes are either lost to the new leader's entries at once, or overwritten later. */
  #changeLeader(): void {
    this.#term += 1;
    refuseAll(this.#budget.remove(() => true));
    const areLostAtOnce = this.#below(2) === 0;
    if (areLostAtOnce) while (this.#appliedIndex < this.#lastIndex) this.#applyNext();
    else this.#lastIndex = this.#appliedIndex;
  }
}

describe("permits come back on every path (C2)", () => {
  it("no random schedule of replies, deadlines, disconnects and leader changes leaks a permit", () => {
    for (const seed of seeds(byTier(40, 200))) {
      try {
        const leader = new RandomLeader(seed);
        for (let step = 0; step < 300; step += 1) {
          leader.takeStep();
          leader.checkBudgetEqualsPermits();
        }
        leader.stop();
        leader.checkNothingIsLeft();
      } catch (error) {
        throw new Error(`seed ${seed} failed`, { cause: error });
      }
    }
  });
});
