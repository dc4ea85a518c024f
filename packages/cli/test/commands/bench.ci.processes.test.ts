import { join } from "node:path";
import { temporaryDirectory } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { patchedEnv } from "@raftkv/kit/harness/patches";
import { expect } from "chai";
import { PATIENTLY, raftkv } from "../support/captured.js";

/** This condition holds only the hundredth time that it is evaluated. */
const ONCE = "(globalThis.calls = (globalThis.calls ?? 0) + 1) === 100";
const PUT = {
  url: new URL("../../../fsm/dist/apply/evaluate.js", import.meta.url).href,
  original: "batch.put(key, value, lease),\n\t\tprevious",
};
const GET = {
  url: new URL("../../../node/dist/native/reads/reads.js", import.meta.url).href,
  original: "store.view(key, revision === 0 ? undefined : store.unlessSkipped(revision))",
};
const FAULTS = [
  ["drops one write", PUT, `${ONCE} ? 1 : ${PUT.original}`, "a write was lost"],
  [
    "doubles one write",
    PUT,
    `(${ONCE} && batch.put(key, value, lease), 0) + ${PUT.original}`,
    "applied twice",
  ],
  [
    "changes one value",
    PUT,
    `batch.put(key, ${ONCE} ? key : value, lease), previous`,
    "does not have the value",
  ],
  [
    "serves one stale read",
    GET,
    `store.view(key, store.get(key)?.version > 1 && ${ONCE} ? store.get(key).modRevision - 1 : undefined)`,
    "a read was stale",
  ],
] as const;

describe("raftkv bench exits with 1 against a node that", () => {
  for (const [fault, place, replacement, finding] of FAULTS)
    it(fault === "drops one write" ? fault : `${fault} @long`, async () => {
      const env = patchedEnv([{ ...place, replacement }], join(temporaryDirectory(), "patches.json"));
      const cluster = await startCluster({ nodes: 1, processes: true, env });
      // With one caller, no put is under way that would make the older value a right answer.
      const { code, out } = await raftkv([
        "bench",
        PATIENTLY,
        "--rate=0",
        "--callers=1",
        "--time=1m",
        "--endpoints",
        cluster.endpoint("n1"),
      ]);
      expect(String(out)).to.match(new RegExp(`^FAILED: .*${finding}`, "m"));
      expect([code, (await cluster.status("n1")).keys]).to.deep.equal([1, 0]);
    });
});
