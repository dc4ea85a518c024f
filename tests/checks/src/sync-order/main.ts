import { log, runProgram, skipped } from "@raftkv/kit";
import { checkSyncOrder } from "./check.js";
import { straceMissing } from "@raftkv/kit/harness/strace";
import { CALLS_EACH, checkWriteCalls } from "./write-calls.js";

async function check(): Promise<boolean | number> {
  const missing = straceMissing();
  if (missing !== null) return skipped(missing);
  let kept = true;
  for (const mode of ["nosync", "sync"] as const) {
    const order = await checkSyncOrder(mode);
    log(`FSM_SYNC_MODE=${mode}`);
    for (const { name, leads, syncedBeforeReplyMs: early, storeWrites, storeSyncs } of order.nodes) {
      const when =
        early === null
          ? "not synced"
          : `synced ${Math.abs(early).toFixed(2)} ms ${early < 0 ? "after" : "before"} the reply`;
      log(
        `  ${name}${leads ? " (leader)" : ""}: log ${when}; store: ${storeWrites} writes, ${storeSyncs} syncs`,
      );
    }
    log(`  a majority synced before the reply: ${order.durableBeforeReply ? "yes" : "NO"}`);
    log(`  the store synced as ${mode} says: ${order.storeAsConfigured ? "yes" : "NO"}`);
    kept &&= order.durableBeforeReply && order.storeAsConfigured;
  }
  log(`syncs of LevelDB's log for ${CALLS_EACH} calls, and for filling the store`);
  for (const { call, expected, mode, syncs } of await checkWriteCalls()) {
    log(`  ${mode} ${call}: ${syncs}${syncs === expected ? "" : `, NOT ${expected}`}`);
    kept &&= syncs === expected;
  }
  return kept;
}

process.exitCode = await runProgram({
  name: "check sync-order",
  about: `Traces the system calls of one put with strace. Fails if the reply is sent before a majority has synced its
log, or if any write call of the store syncs differently from what FSM_SYNC_MODE says.`,
  options: {},
  run: check,
});
