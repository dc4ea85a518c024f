import { log, option, runProgram, skipped } from "@raftkv/kit";
import { checkGroupCommit, ratioOf } from "./check.js";
import { straceMissing } from "@raftkv/kit/harness/strace";

const PROPOSERS = 64;
const RATIO_MAX = 0.2;

async function check(puts: number): Promise<boolean> {
  const { load, traced } = await checkGroupCommit({
    proposers: PROPOSERS,
    puts,
    tracedPuts: Math.ceil(puts / 20),
  });
  const rate = Math.round(load.committed / load.seconds);
  log(
    `${PROPOSERS} proposers x ${puts} puts: ${load.committed} committed, ${load.syncs} syncs on the leader, ${rate} puts/s`,
  );
  log(`  syncs / puts: ${ratioOf(load).toFixed(4)}`);
  let kept = load.committed === load.acknowledged && ratioOf(load) < RATIO_MAX;
  if (traced !== null) {
    log(
      `under strace: ${traced.committed} committed, ${traced.syncs} syncs by the metric, ${traced.seen} by strace`,
    );
    log(`  syncs / puts: ${ratioOf(traced).toFixed(4)}`);
    kept &&= traced.seen === traced.syncs && ratioOf(traced) < RATIO_MAX;
  }
  return kept;
}

process.exitCode = await runProgram({
  name: "check group-commit",
  about: `Counts the leader's log syncs under ${PROPOSERS} concurrent clients, first by its metrics and then, for fewer puts,
with strace. Fails if a put costs ${RATIO_MAX} syncs or more, or if the two counts disagree.`,
  options: { puts: option.integer("puts of each client", 10_000, 20, 1_000_000) },
  async run({ puts }) {
    if (!(await check(puts))) return false;
    const missing = straceMissing("attach");
    return missing === null || skipped(`the count by strace: ${missing}`);
  },
});
