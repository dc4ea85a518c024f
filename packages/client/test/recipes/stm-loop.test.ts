import { setImmediate as nextTurn } from "node:timers/promises";
import { clock } from "@raftkv/kit";
import { expect } from "chai";
import { transact } from "../../dist/recipes/stm.js";
import { fakeCluster } from "../support/fake-cluster.js";
import { withFakeNodes } from "../support/help.js";
import { KeyTurns } from "../../dist/recipes/key-turns.js";

const OPTIONS = { timeoutMs: 600_000, requestMsMin: 0 };
const CONTEXT = { prefix: "", closed: new AbortController().signal, requestTimeoutMs: 600_000 };

describe("the retries of client.stm", () => {
  withFakeNodes();

  it("do not back off for a caller that has aborted already", async () => {
    const client = await (await fakeCluster()).connect();
    const caller = new AbortController();
    const commit = (): Promise<boolean> => {
      // The backoff grows with the time that the run took.
      clock.nowMs += 100_000;
      caller.abort("aborted");
      return Promise.resolve(false);
    };
    const ended = transact({ ...CONTEXT, client, turns: new KeyTurns() }, () => undefined, {
      ...OPTIONS,
      signal: caller.signal,
      commit,
    });
    expect(await Promise.race([ended.catch((reason: unknown) => reason), nextTurn("waits")])).to.equal(
      "aborted",
    );
  });

  it("let a first run give way to an urgent transaction only while half of its timeout is left", async () => {
    const client = await (await fakeCluster()).connect();
    // Runs a body that takes `tookMs` of the 600 s timeout. The stubs say that an urgent transaction, one that has
    // conflicted repeatedly, claims every key, and reveal whether the commit was asked to give way to it.
    const outcomeAfter = (tookMs: number): Promise<unknown> => {
      const turns = Object.assign(new KeyTurns(), { isClaimed: () => true });
      const commit = ({ giveWay }: { giveWay: unknown }) =>
        giveWay === null ? Promise.resolve(true) : Promise.reject("gives way");
      const options = { ...OPTIONS, signal: null, commit };
      return transact(
        { ...CONTEXT, client, turns },
        async (tx) => {
          await tx.get("k");
          clock.nowMs += tookMs;
          return "commits";
        },
        options,
      ).catch((reason: unknown) => reason);
    };
    expect([await outcomeAfter(200_000), await outcomeAfter(300_001)]).to.deep.equal([
      "gives way",
      "commits",
    ]);
  });
});
