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

describe("a write that a witness forwards", () => {
  it("records its client as the author (F16)", () =>
    simulate({ witnesses: 1 }, async (cluster) => {
      const client = await cluster.connect();
      await pause(2_000);
      await writeAtWitness(cluster);
      expect((await client.history("k")).entries[0]?.author).to.include({ kind: "client", client: "toy" });
    }));

  it("records no client while a member is too old to apply such an entry (F10)", () =>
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
