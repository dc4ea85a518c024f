import { assert } from "chai";
import { once } from "node:events";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { playFaults } from "./play.js";
import { Random } from "@raftkv/kit";
import type { Testbed } from "../testbed/testbed.js";
import { untilOver } from "../nemeses/nemesis.js";
import type { Nemesis } from "../nemeses/nemesis.js";

function collectGarbage(): void {
  setFlagsFromString("--expose-gc");
  (runInNewContext("gc") as () => void)();
}

/** The nemeses in these tests never use the cluster. */
const CLUSTER = {} as Testbed;

/** Plays one fault at each of `startsMs` in a run that ends at `untilMs`, and returns the faults that took place. */
async function play(
  nemesis: Nemesis,
  { lastsMs, startsMs = [0], untilMs }: { lastsMs: number; startsMs?: readonly number[]; untilMs: number },
) {
  const planned = startsMs.map((startMs) => ({ nemesis, startMs, lastsMs, random: new Random(1) }));
  const struck: unknown[] = [];
  await playFaults(planned, CLUSTER, {
    nowMs: () => performance.now(),
    untilMs: performance.now() + untilMs,
    // An object cannot be collected in the event-loop turn that created it, so wait one turn.
    onFault: (fault) => {
      struck.push(fault);
      setTimeout(collectGarbage, 0);
    },
    recovered: async () => {},
    signal: new AbortController().signal,
  });
  return struck;
}

describe("playFaults", () => {
  const nemesis = { name: "wait", groups: ["commands"], about: "", lastsMs: [0, 0] } as const;

  it("aborts a fault's signal when its time is over, even after a garbage collection", async () => {
    const waiting: Nemesis = {
      ...nemesis,
      strike: async ({ signal }) => {
        const over = once(signal, "abort");
        return { label: "waits", end: () => over.then(() => true) };
      },
    };
    assert.lengthOf(await play(waiting, { lastsMs: 60, untilMs: 5_000 }), 1);
  });

  it("skips faults that would end after the run, except the first, since a run needs at least one", async () => {
    const short: Nemesis = { ...nemesis, strike: async () => ({ label: "strikes", end: () => true }) };
    assert.lengthOf(await play(short, { lastsMs: 20, startsMs: [0, 1, 60_000], untilMs: 0 }), 1);
  });

  it("plays every required fault, although the time is up", async () => {
    const strike = async () => ({ label: "strikes", end: () => true });
    const times = { lastsMs: 5, startsMs: [0, 1, 2], untilMs: 0 };
    assert.lengthOf(await play({ ...nemesis, isRequired: true, strike }, times), 3);
  });

  it("finishes although the work of a fault never does", async () => {
    const endless: Nemesis = {
      ...nemesis,
      strike: async (scene) => ({ label: "works", end: () => untilOver(new Promise(() => {}), scene) }),
    };
    assert.lengthOf(await play(endless, { lastsMs: 20, untilMs: 1_000 }), 1);
  });
});
