import { log, option, runProgram } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { runHistories } from "./run.js";

const OPTIONS = {
  runs: option.integer("histories", 1_000),
  seed: option.seed(),
  path: option.text("the history that failed, as it was printed", null),
  noShrink: option.flag("do not look for a smaller history that fails"),
};
type Settings = Values<typeof OPTIONS>;

async function check({ noShrink, path, runs, seed }: Settings): Promise<boolean> {
  let done = 0;
  const onRun = (): void => {
    done += 1;
    if (done % 100 === 0) process.stderr.write(`${done} of ${runs}\n`);
  };
  try {
    await runHistories({ runs, seed, path, shrink: !noShrink, onRun });
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const cause = error.cause instanceof Error ? error.cause.message : "";
    process.stderr.write(`error: ${error.message}\n${cause}\n`);
    return false;
  }
  log(`${runs} histories, none differs`);
  return true;
}

process.exitCode = await runProgram({
  name: "check histories",
  about: `Applies random histories to two replicas of the state machine, whose stores are killed and reopened, and
compares them with a simple model and with each other. TMPDIR=/dev/shm makes it faster.`,
  options: OPTIONS,
  run: check,
});
