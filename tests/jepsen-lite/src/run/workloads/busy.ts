import { setTimeout as pause } from "node:timers/promises";
import { members, set } from "./set.js";
import type { Workload } from "./workload.js";

const NAME = "busy";
const KEY = "busy/set";
const FLOOD = "busy/flood/";
const BURST = 500;
const KEYS = 20_000;
const VALUE = "x".repeat(256);
/** No put may fail, however slow the machine is. */
const TIMEOUT_MS = 60_000;

/** Each operation is a burst of puts, whose last one adds an element to a set. Its fault is in nemeses/absence.ts. */
export const busy: Workload = {
  name: NAME,
  about: "a flood of puts with default settings: a killed follower returns and catches up",
  isHeavy: true,
  async start({ load, random }) {
    const client = await load.client({ timeoutMs: TIMEOUT_MS });
    const own = load.newProcess();
    let value = 0;
    load.loop(random, 0, async () => {
      const startMs = load.nowMs();
      value += 1;
      await load.ask(NAME, own, { op: "add", key: KEY, value }, async () => {
        await Promise.all(
          Array.from({ length: BURST }, async () => {
            await client.put(FLOOD + random.below(KEYS), VALUE);
            load.acknowledged(startMs);
          }),
        );
        await client.put(`${KEY}/${value}`, "");
        return {};
      });
      // A member can gain on the others only if they work below their full speed.
      await pause((load.nowMs() - startMs) / 2);
    });
  },
  async finish({ load }, client) {
    await load.insist(NAME, load.newProcess(), { op: "members", key: KEY }, async () => {
      const { entries } = await client.getRange({ prefix: FLOOD });
      // Each put raises its key's version by one.
      return { ...(await members(client, KEY)), stored: entries.reduce((sum, kv) => sum + kv.version, 0) };
    });
  },
  judge(history) {
    const judged = set.judge(history);
    const bursts = history.filter(({ op }) => op === "add");
    const failed = bursts.filter(({ outcome }) => outcome !== "ok").length;
    const puts = (bursts.length - failed) * BURST;
    const look = history.at(-1) ?? {};
    const lost = "stored" in look ? Math.max(puts - Number(look.stored), 0) : 0;
    const wrong = [
      ...(lost > 0 ? [`lost: ${lost} of ${puts} acknowledged puts`] : []),
      ...(failed > 0 ? [`puts failed in ${failed} of ${bursts.length} bursts`] : []),
    ];
    if (wrong.length === 0) return judged;
    const explanation = [...wrong, judged.explanation].join("\n").trim();
    return { ...judged, ok: false, lost: (judged.lost ?? 0) + lost, explanation };
  },
};
