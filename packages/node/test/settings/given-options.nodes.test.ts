import { planCluster } from "@raftkv/kit/cluster";
import { NUMERIC_SETTINGS, startNode } from "@raftkv/node";
import type { Protocol, StartOptions, Service, NodeOptions } from "@raftkv/node";
import { expect } from "chai";

describe("startNode", () => {
  it("fills in defaults for the knobs that an options object lacks", async () => {
    const nodes = await planCluster({ nodes: 1, settings: { maxAppendRecords: "7" } });
    const {
      etcdRequestBytes: _request,
      maxHealings: _healings,
      maxStreams: _streams,
      ticketTtlMs: _ticket,
      walSpareSegments: _spares,
      ...older
    } = nodes.option("n1");
    const given: StartOptions = older;
    const seen: NodeOptions[] = [];
    const protocol = ({ options }: Service): Protocol => {
      seen.push(options);
      return { leaderChanged: () => undefined, tick: () => undefined, flush: () => undefined };
    };
    try {
      await (await startNode(given, { protocols: [protocol] })).close();
    } finally {
      await nodes.close();
    }
    expect(seen).to.deep.equal([nodes.option("n1")]);
    expect(seen[0]).to.include({ maxHealings: NUMERIC_SETTINGS.maxHealings.default, maxAppendRecords: 7 });
  });
});
