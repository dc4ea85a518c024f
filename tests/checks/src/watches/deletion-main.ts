import { log, option, runProgram } from "@raftkv/kit";
import { deletionCost } from "./deletion-cost.js";

const RATIO_MAX = 12;

async function check({ keys }: { readonly keys: number }): Promise<boolean> {
  const [small, large] = [await deletionCost(keys), await deletionCost(10 * keys)];
  const ratio = large / small;
  log(
    `${keys} keys cost ${small.toFixed(2)} s, and ${10 * keys} keys ${large.toFixed(2)} s: ${ratio.toFixed(1)} times as much`,
  );
  return ratio <= RATIO_MAX;
}

process.exitCode = await runProgram({
  name: "check watched-deletion",
  about: `Deletes keys of 1 KB at once, and then ten times as many, and reads each deletion through a watch of etcd's API
with previous values (F6). Fails if the second costs the node more than ${RATIO_MAX} times the processor time of the first.`,
  options: { keys: option.integer("keys of the smaller deletion", 10_000, 1_000, 10_000) },
  run: check,
});
