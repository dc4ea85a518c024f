import { setTimeout as pause } from "node:timers/promises";
import { members, set } from "./set.js";
import type { Workload } from "./workload.js";

const NAME = "busy";
const KEY = "busy/set";
const BURST = 500;
const KEYS = 20_000;
const VALUE = "x".repeat(256);
/** No put may fail, however slow the machine is. */
const TIMEOUT_MS = 60_000;

/** Each operation is a burst of puts, whose last one adds an element to a set. Its fault is in nemeses/absence.ts. */
export const busy: Workload = {
  ...set,
  name: NAME,
  about: "a flood of puts with default settings, during which a killed follower returns and must catch up",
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
          Array.from({ length: BURST }, () => client.put(`busy/${random.below(KEYS)}`, VALUE)),
        );
        await client.put(`${KEY}/${value}`, "");
        return {};
      });
      // A member can gain on the others only if they work below their full speed.
      await pause((load.nowMs() - startMs) / 2);
    });
  },
  async finish({ load }, client) {
    await load.insist(NAME, load.newProcess(), { op: "members", key: KEY }, () => members(client, KEY));
  },
};
