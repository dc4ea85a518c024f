// Runs the trials of `alone.ts` in a separate process, because damaged files can crash LevelDB.
import { Trials } from "./trial.js";
import type { Bench, Trial } from "./trial.js";

const trials = new Trials(JSON.parse(process.argv[2] ?? "") as Bench);
const prepared = trials.prepare();

async function answer(order: Trial | "start again"): Promise<void> {
  await prepared;
  process.send?.(await (order === "start again" ? trials.startAgain() : trials.run(order)));
}

process.on("message", (order: Trial | "start again") => void answer(order));
process.on("disconnect", () => process.exit());
