// `npm run check damage`: one flipped bit at a time in each structure on the disk (S12). Exits 1 when a node served something
// wrong, ended without saying why, or did not heal; 2 for a wrong option.
import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { damageAlone } from "./alone.js";
import { STRUCTURES } from "./structures.js";
import { OUTCOMES } from "./trial.js";
import type { Outcome, Trial } from "./trial.js";
import { damageUnderLoad } from "./under-load.js";

const CLUSTER = "three nodes";
const USAGE = `usage: npm run check damage -- [--places 50] [--seed N] [--jobs 2] [--only TEXT]
TEXT is a part of: ${[...STRUCTURES, CLUSTER].join(", ")}`;
const SHOWN_MAX = 20;
const HEAD_COLUMNS = 40;

const log = (line: string): void => void process.stdout.write(`${line}\n`);

/** @throws {TypeError | RangeError} an argument that is not in the usage. */
function readArguments() {
  const { values } = parseArgs({
    options: {
      places: { type: "string", default: "50" },
      seed: { type: "string", default: String(randomInt(1, 2 ** 31)) },
      jobs: { type: "string", default: "2" },
      only: { type: "string", default: "" },
    },
  });
  const numbers = { places: Number(values.places), seed: Number(values.seed), jobs: Number(values.jobs) };
  for (const [name, value] of Object.entries(numbers))
    if (!Number.isSafeInteger(value) || value < 1)
      throw new RangeError(`--${name} must be a whole number from 1`);
  const structures = STRUCTURES.filter((name) => name.includes(values.only));
  const withCluster = CLUSTER.includes(values.only);
  if (structures.length === 0 && !withCluster) throw new RangeError(`--only ${values.only} names nothing`);
  return { ...numbers, structures, withCluster };
}

async function check(settings: ReturnType<typeof readArguments>): Promise<string[]> {
  const { places, seed, structures, withCluster } = settings;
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
  log(`seed ${seed}`);
  if (structures.length > 0) {
    log(["a node alone, one flipped bit in".padEnd(HEAD_COLUMNS), ...OUTCOMES].join("  "));
    await damageAlone({ ...settings, onOutcome });
  }
  if (withCluster) wrong.push(...(await damageUnderLoad(seed, log)));
  return wrong;
}

let settings: ReturnType<typeof readArguments> | null = null;
try {
  settings = readArguments();
} catch (error) {
  process.stderr.write(`error: ${(error as Error).message}\n${USAGE}\n`);
  process.exitCode = 2;
}
if (settings !== null) {
  const wrong = await check(settings);
  for (const line of wrong.slice(0, SHOWN_MAX)) log(`WRONG: ${line}`);
  log(
    wrong.length === 0
      ? "kept: no wrong value, no missing key, no skipped event"
      : `BROKEN (${wrong.length})`,
  );
  process.exitCode = wrong.length === 0 ? 0 : 1;
}
