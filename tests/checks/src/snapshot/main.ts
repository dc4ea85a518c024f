import { log, option, runProgram } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import type { Stretch } from "@raftkv/kit/harness/put-load";
import { followerAway } from "./follower-away.js";

const OPTIONS = {
  puts: option.integer("puts while the follower is down", 1_000_000, 0),
  kills: option.integer("times the follower is killed while it catches up", 10, 0),
  mibPerSecond: option.integer("the rate limit of the snapshot transfer", 32, 0),
  calmSeconds: option.integer("the time to measure the usual latency", 30, 0),
};
type Settings = Values<typeof OPTIONS>;

function shown({ puts, seconds, p50Ms, p99Ms }: Stretch): string {
  const rate = Math.round(puts / seconds);
  return `${puts} puts in ${seconds.toFixed(1)} s (${rate}/s), p50 ${p50Ms.toFixed(1)} ms, p99 ${p99Ms.toFixed(1)} ms`;
}

async function check({ puts, kills, mibPerSecond, calmSeconds }: Settings): Promise<boolean> {
  const verdict = await followerAway({
    puts,
    kills,
    logKeepEntries: Math.min(50_000, Math.ceil(puts / 20)),
    snapshotBytesPerSecond: mibPerSecond * 1024 * 1024,
    calmSeconds,
    log,
  });
  const { acknowledged, before, during, equal, errors, hashes, installed, killedWhile, missing, whileAway } =
    verdict;
  const ratio = during.p99Ms / before.p99Ms;
  log(`  ${acknowledged} puts acknowledged, errors ${JSON.stringify(errors)}`);
  log(
    `  ${missing.length} acknowledged puts missing${missing.length > 0 ? `: ${missing.slice(0, 10).join(", ")}` : ""}`,
  );
  log(`  replicas ${equal ? "equal" : "DIFFER"}: ${JSON.stringify(hashes)}`);
  log(`  killed ${JSON.stringify(killedWhile)}, ${installed} snapshot installed by the last life`);
  log(`  all there: ${shown(before)}`);
  log(`  while it was away: ${shown(whileAway)}`);
  log(`  while it came back: ${shown(during)}`);
  log(
    `  p99 is ${ratio.toFixed(2)} times the one with all there, ${(during.p99Ms / whileAway.p99Ms).toFixed(2)} times the one while it was away`,
  );
  const kept = missing.length === 0 && equal && installed >= 1 && ratio <= 2;
  log(kept ? "kept" : "BROKEN");
  return kept;
}

process.exitCode = await runProgram({
  name: "check snapshot",
  about: `Stops a follower until only a snapshot can bring it back, and restarts it while clients put at half the peak
rate. Then repeats this and kills the follower while it receives and installs the snapshot. Fails if a put is
missing, the replicas differ, or the p99 more than doubles during the transfer.`,
  options: OPTIONS,
  run: check,
});
