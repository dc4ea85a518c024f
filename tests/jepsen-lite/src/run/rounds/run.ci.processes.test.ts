import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { seed as drawnSeed, skipFor, temporaryDirectory } from "@raftkv/kit";
import { LIGHT_NODES } from "@raftkv/kit/harness/light-nodes";
import { compileShim } from "@raftkv/power-loss/compile";
import type { Control } from "@raftkv/kit/harness/patches";
import { run } from "./run.js";
import type { Mode, RoundReport } from "./run.js";

/** `npm run power-loss` runs more rounds. */
const ROUNDS = 1;
const SMALL_ROUND = { loadMs: 500, writes: 400 };
/** This is only an upper limit. Most rounds expose a control's bug, and the run stops at the first that does. */
const CONTROL_ROUNDS = 20;

describe("three node processes that lose power together (S1, S3, W3, W11)", () => {
  let dir: string;
  let shim: string;

  before(function () {
    dir = temporaryDirectory({ disk: true });
    shim = join(dir, "power-loss.so");
    skipFor(this, compileShim(shim));
  });
  after(() => rmSync(dir, { recursive: true, force: true }));

  async function reports(rounds: number, mode: Mode, control: Control | null): Promise<RoundReport[]> {
    // A round of seed 1 takes four times the processor time of one of seed 3.
    const seed = drawnSeed() + 2;
    const all: RoundReport[] = [];
    await run({
      rounds,
      seed,
      mode,
      control,
      ordered: true,
      dir: join(dir, `${mode}-${control}`),
      shim,
      size: SMALL_ROUND,
      env: LIGHT_NODES,
      onRound: (one) => {
        all.push(one);
        return one.wrong.length === 0;
      },
    });
    return all;
  }

  for (const mode of ["nosync", "sync"] as const) {
    it(`lose nothing that was acknowledged, and are equal to a replay of the whole log: ${mode}${mode === "sync" ? " @long" : ""}`, async () => {
      const all = await reports(ROUNDS, mode, null);
      expect(all.flatMap(({ wrong }) => wrong)).to.deep.equal([]);
      expect(all).to.have.length(ROUNDS);
    });
  }

  it("a log that is not synced is noticed (--control no-fsync) @long", async () => {
    const all = await reports(CONTROL_ROUNDS, "nosync", "no-fsync");
    expect(all.flatMap(({ wrong }) => wrong).join("\n")).to.match(
      /^[a-z]+: |^the replicas differ|^the log up to|ended with 76/m,
    );
  });
});
