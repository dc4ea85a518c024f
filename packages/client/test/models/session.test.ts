import { Random, seed } from "@raftkv/kit";
import { expect } from "chai";
import type { PendingRequest } from "../../dist/requests/pending-request.js";
import { Session } from "../../dist/requests/session.js";

describe("Session, compared with a plain list of its unanswered writes (F3)", () => {
  it("reports the oldest unanswered write as answeredBelow, in whatever order the replies arrive", () => {
    const random = new Random(seed());
    for (let run = 0; run < 1_000; run += 1) {
      const [session, open] = [new Session(1, 1_000, 0), [] as PendingRequest[]];
      const [found, expected] = [[] as number[], [] as number[]];
      for (let step = 0, id = 0; step < 30; step += 1) {
        if (open.length > 0 && random.chance(0.45))
          session.remove(open.splice(random.below(open.length), 1)[0] as PendingRequest);
        else {
          id += random.between(1, 3);
          const request = { id, earlier: null, later: null } as PendingRequest;
          open.push(request);
          session.add(request);
        }
        found.push(session.header.answeredBelow);
        expected.push(open[0]?.id ?? id + 1);
      }
      expect(found.join()).to.equal(expected.join());
    }
  });
});
