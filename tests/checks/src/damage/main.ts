import { UsageError, log, option, runProgram } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { damageAlone } from "./alone.js";
import { STRUCTURES } from "@raftkv/kit/harness/structures";
import { OUTCOMES } from "./trial.js";
import type { Outcome, Trial } from "./trial.js";
import { damageUnderLoad } from "./under-load.js";

const CLUSTER = "three nodes";
const SHOWN_MAX = 20;
const HEAD_COLUMNS = 40;

const OPTIONS = {
  places: option.integer("places to damage in each structure", 50),
  seed: option.seed(),
  jobs: option.integer("trials at a time", 2),
  only: option.text(`a part of one of these names: ${[...STRUCTURES, CLUSTER].join(", ")}`, ""),
};
type Settings = Values<typeof OPTIONS>;

async function check(settings: Settings): Promise<boolean> {
  const { only, places, seed } = settings;
  const structures = STRUCTURES.filter((name) => name.includes(only));
  const withCluster = CLUSTER.includes(only);
  if (structures.length === 0 && !withCluster) throw new UsageError(`--only ${only} matches nothing`);
  const wrong: string[] = [];
  const rows = new Map<string, Outcome["kind"][]>();
  const onOutcome = ({ structure, when }: Trial, { detail, kind }: Outcome): void => {
    const head = `${structure}, ${when}`;
    const kinds = [...(rows.get(head) ?? []), kind];
    rows.set(head, kinds);
    if (kind === "BROKEN") wrong.push(`${head}: ${detail}`);
    if (kinds.length < places) return;
    const counts = OUTCOMES.map((name) =>
      String(kinds.filter((one) => one === name).length).padStart(name.length),
    );
    log([head.padEnd(HEAD_COLUMNS), ...counts].join("  "));
  };
  if (structures.length > 0) {
    log(["a node alone, one flipped bit in".padEnd(HEAD_COLUMNS), ...OUTCOMES].join("  "));
    await damageAlone({ ...settings, structures, onOutcome });
  }
  if (withCluster) wrong.push(...(await damageUnderLoad(seed, log)));
  for (const line of wrong.slice(0, SHOWN_MAX)) log(`WRONG: ${line}`);
  log(
    wrong.length === 0
      ? "kept: no wrong value, no missing key, no skipped event"
      : `BROKEN (${wrong.length})`,
  );
  return wrong.length === 0;
}

process.exitCode = await runProgram({
  name: "check damage",
  about: `Flips one bit at a time in each structure of a data directory, before the node starts and while it runs, and
compares everything the node then serves with what was written (S12). Then damages the stores of three nodes
under load. Fails if a node serves wrong data, exits without giving the reason, or does not heal.`,
  options: OPTIONS,
  run: check,
});
