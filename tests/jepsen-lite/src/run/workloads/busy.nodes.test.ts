import { assert } from "chai";
import { RaftKvError } from "@raftkv/client";
import { Random } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { Load } from "../load.js";
import { busy } from "./busy.js";

/** Judges one acknowledged burst, after which the flood's keys have these versions. */
async function judged(versions: number[], hasFailure = false) {
  const load = new Load(() => [], 0);
  const add = { op: "add", key: "busy/set" } as const;
  await load.ask("busy", 0, { ...add, value: 1 }, async () => ({}));
  if (hasFailure)
    await load.ask("busy", 0, { ...add, value: 2 }, () =>
      Promise.reject(new RaftKvError("UNAVAILABLE", "no")),
    );
  const client = await (await startCluster({ nodes: 1 })).connect();
  await client.put("busy/set/1", "");
  for (const [key, length] of versions.entries())
    await Promise.all(Array.from({ length }, () => client.put(`busy/flood/${key}`, "")));
  await busy.finish?.({ load, random: new Random(1), pauseMs: 0 }, client);
  return busy.judge(load.history());
}

describe("the busy workload", () => {
  it("counts the puts that the versions lack as lost", async () => {
    assert.include(await judged([200, 300]), { ok: true, lost: 0 });
    assert.include(await judged([200, 297]), { ok: false, lost: 3 });
  });

  it("fails if a put failed", async () => {
    assert.include(await judged([500], true), { ok: false, explanation: "puts failed in 1 of 2 bursts" });
  });
});
