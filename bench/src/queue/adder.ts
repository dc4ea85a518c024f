// One of the processes that add to the same key. It begins when its parent says so, and reports each add's time.
import { once } from "node:events";
import { connect } from "@raftkv/client";
import type { RaftKvError } from "@raftkv/client";
import { DATA, repeat } from "./load.js";

export interface AdderReport {
  readonly millis: number[];
  readonly failures: string[];
}

const [endpoints = "", name = "", count, callers] = process.argv.slice(2);
const client = await connect({ endpoints });
const queue = client.orderedQueue(name);
const report: AdderReport = { millis: [], failures: [] };
process.send?.("ready");
await once(process, "message");
await repeat(Number(count), Number(callers), async () => {
  const beganMs = performance.now();
  await queue.add("tenant", DATA).catch(({ code }: RaftKvError) => report.failures.push(code));
  report.millis.push(performance.now() - beganMs);
});
await client.close();
process.send?.(report, () => process.disconnect());
