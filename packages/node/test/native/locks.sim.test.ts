import { pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { codeOf } from "@raftkv/kit";

const BRIEF = { timeoutMs: 1_000 };

describe("locks and elections during outages", () => {
  it("lock() waits out a lost majority, and a call that timed out leaves no key behind @ci", () =>
    simulate({}, async (cluster, { name }) => {
      const [patient, impatient] = [await cluster.connect(BRIEF), await cluster.connect(BRIEF)];
      await patient.put("k", "1");
      for (const other of cluster.others(name)) cluster.kill(other);
      const waiting = patient.lock("job");
      const givenUp = codeOf(impatient.lock("job", { timeoutMs: 500 }));
      // The outage lasts longer than any of the lock's first requests.
      await pause(2 * BRIEF.timeoutMs);
      expect(await givenUp).to.equal("TIMEOUT");
      await cluster.start();
      await (await waiting).release();
      // This call would time out if the impatient client had left its key in the lock's queue.
      await (await patient.lock("job", BRIEF)).release();
      expect(await patient.count({ prefix: "job/" })).to.equal(0);
    }));

  it("observe() yields every value in order, although the Raft leader is killed", () =>
    simulate({}, async (cluster, { name }) => {
      const [candidate, observer] = [await cluster.connect(), await cluster.connect()];
      const [anna, bert] = [candidate.election("boss"), candidate.election("boss")];
      const leaders = observer.election("boss").observe();
      const seen = async (): Promise<string | null> => {
        const next = await leaders.next();
        return next.done === true ? null : next.value.text();
      };
      await anna.campaign("anna");
      expect(await seen()).to.equal("anna");
      const elected = bert.campaign("bert");
      cluster.kill(name);
      await anna.proclaim("anna, still");
      expect(await seen()).to.equal("anna, still");
      await anna.resign();
      await elected;
      expect(await seen()).to.equal("bert");
      expect((await observer.election("boss").leader())?.text()).to.equal("bert");
    }));
});
