import { expect } from "chai";
import { PATIENT } from "@raftkv/kit";
import { environmentNameOf } from "@raftkv/node";
import { runFaults } from "./faults.js";

describe("the web service of the examples (C14)", () => {
  it("keeps its leader, its flags and its jobs while copies are blocked, stopped and killed", async () => {
    const settings = Object.entries({ ...PATIENT, electionTimeoutMs: 1_000 });
    const env = Object.fromEntries(settings.map(([name, value]) => [environmentNameOf(name), String(value)]));
    // The block lasts longer than the longest election timeout, which is twice the setting.
    const faults = { blockMs: 2_500, stopMs: 0, writers: 1, pauseMs: 50, env, log: () => undefined };
    expect(await runFaults(faults)).to.deep.equal([]);
  });
});
