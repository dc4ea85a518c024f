import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { put, write } from "../../support/service-calls.js";

function writeAtWitness(cluster: SimulatedCluster): Promise<unknown> {
  return cluster.inNode(cluster.names.at(-1) as string, (_node, service) =>
    write(service.connect({ name: "toy", unsentBytes: 0, onFull: () => undefined }), put("k")),
  );
}

describe("a write that a member without data forwards", () => {
  it("F16: names its client", () =>
    simulate({ witnesses: 1 }, async (cluster) => {
      const client = await cluster.connect();
      await pause(2_000);
      await writeAtWitness(cluster);
      expect((await client.history("k")).entries[0]?.author).to.include({ kind: "client", client: "toy" });
    }));

  it("F10: brings no client into the log while a member of an older version would stop at it", () =>
    simulate({ witnesses: 1, partsOf: { n2: { logFormat: 7 } } }, async (cluster) => {
      const client = await cluster.connect();
      await until(
        "n1 leads",
        async () => (await client.members.transferLeadership({ to: "n1" })).name === "n1",
      );
      await pause(2_000);
      await writeAtWitness(cluster);
      await cluster.settled();
      expect((await cluster.status("n2")).revision).to.equal(2);
    }));
});
