import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { UsageError, log, option, runProgram } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { patchedEnv } from "@raftkv/kit/harness/patches";
import { CONTROLS } from "./all.js";
import type { Control } from "./control.js";

const OPTIONS = {
  only: option.list("only these controls, or those of these harnesses", []),
  // The processes run in real time, so a seed does not reproduce a run exactly.
  attempts: option.integer("attempts for each control", 3),
};

/** Resolves with a description of what caught the bug, or with null. */
async function catchIt(
  { name, patches, seed: first, trial }: Control,
  attempts: number,
  dir: string,
): Promise<string | null> {
  for (let seed = first; seed < first + attempts; seed += 1) {
    const out = join(dir, `${name.replaceAll(" ", "-")}-${seed}`);
    mkdirSync(out);
    const by = await trial.run({ env: patchedEnv(patches, join(out, "patches.json")), seed, out });
    if (by !== null) return by;
    log(`${name}: not in attempt ${seed - first + 1}`);
  }
  return null;
}

async function check({ attempts, only }: Values<typeof OPTIONS>): Promise<boolean> {
  const named = (word: string): Control[] => {
    const found = CONTROLS.filter(({ name, trial }) => name === word || trial.harness === word);
    if (found.length === 0) throw new UsageError(`--only "${word}" names no control and no harness`);
    return found;
  };
  const chosen = only.length === 0 ? CONTROLS : [...new Set(only.flatMap(named))];
  const dir = mkdtempSync(join(tmpdir(), "raftkv-controls-"));
  let missed = 0;
  for (const [at, control] of chosen.entries()) {
    const by = await catchIt(control, attempts, dir);
    if (by === null) missed += 1;
    log(
      `${at + 1}/${chosen.length} ${control.name}: ${by === null ? "NOT CAUGHT" : `caught: ${by.slice(0, 160)}`}`,
    );
  }
  log(`${chosen.length - missed} caught, ${missed} not caught`);
  if (missed === 0) rmSync(dir, { recursive: true, force: true });
  else log(`kept: ${dir}`);
  return missed === 0;
}

process.exitCode = await runProgram({
  name: "check controls",
  about: `Plants one classic bug after another in the product, and runs the harness that must catch it. Fails if a bug is
not caught, and exits with 3 if one no longer fits the source.

  ${CONTROLS.map(({ about, name, trial }) => `${trial.harness.padEnd(12)}${name.padEnd(30)}${about}`).join("\n  ")}`,
  options: OPTIONS,
  run: check,
});
