import { Random, seed } from "@raftkv/kit";
import { expect } from "chai";
import type { PendingRequest } from "../../dist/requests/pending-request.js";
import { Session } from "../../dist/requests/session.js";

/** Sends and answers writes at random, and compares a new session with the list after each of 30 steps. */
function runRandomSteps(random: Random): void {
  const session = new Session(1, 1_000, 0);
  const unanswered: PendingRequest[] = [];
  let lastId = 0;

  function sendWrite(): void {
    lastId += random.between(1, 3);
    const request = { id: lastId, earlier: null, later: null } as PendingRequest;
    unanswered.push(request);
    session.add(request);
  }

  function answerAnyWrite(): void {
    const [request] = unanswered.splice(random.below(unanswered.length), 1);
    session.remove(request as PendingRequest);
  }

  const found: number[] = [];
  const expected: number[] = [];
  for (let step = 0; step < 30; step += 1) {
    if (unanswered.length > 0 && random.chance(0.45)) answerAnyWrite();
    else sendWrite();
    found.push(session.header.answeredBelow);
    expected.push(unanswered[0]?.id ?? lastId + 1);
  }
  expect(found.join()).to.equal(expected.join());
}

describe("Session, compared with a plain list of its unanswered writes (F3)", () => {
  it("reports the oldest unanswered write as answeredBelow, in whatever order the replies arrive", () => {
    const random = new Random(seed());
    for (let run = 0; run < 1_000; run += 1) runRandomSteps(random);
  });
});
