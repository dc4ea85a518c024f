import type { Client } from "@raftkv/client";
import { metricOf, until } from "@raftkv/kit";
import { expect } from "chai";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { startCluster } from "@raftkv/kit/cluster";
import { STEADY, joiner, member } from "./live-nodes.js";

const KEYS = 200;
const VALUE = "v".repeat(1_000);
/** The log is fully compacted every 100 entries, while sending a snapshot takes several seconds. */
const SETTINGS = {
  // The leader retains no entries for a member that has been silent for an election timeout.
  ...STEADY,
  walSegmentBytes: "16KiB",
  checkpointEntries: "100",
  logKeepEntries: "0",
  logKeepBytes: "0",
  logKeepActiveBytes: "0",
  snapshotBytesPerSecond: "64KiB",
};

describe("a log that is cut faster than a snapshot is sent (R23)", () => {
  let nodes: LocalNodes;
  let client: Client;

  beforeEach(async () => {
    nodes = await startCluster({ nodes: 1, settings: SETTINGS });
    client = await nodes.connect({ endpoints: [nodes.endpoint("n1")] });
  });

  it("keeps what comes behind the snapshot: a new member needs one alone, and votes while writes go on", async () => {
    const put = (at: number) => client.put(`k${at % KEYS}`, VALUE);
    for (let at = 0; at < KEYS; at += 20)
      await Promise.all(Array.from({ length: 20 }, (_, i) => put(at + i)));
    const peer = await joiner(nodes, "n2", SETTINGS);
    await client.members.add("n2", { peer });
    await nodes.launch("n2");
    const end = new AbortController();
    const load = (async () => {
      for (let at = 0; !end.signal.aborted; at += 1) await put(at);
    })();
    try {
      await until("n2 votes", async () =>
        member(await client.members.list(), "n2")?.role === "voter" ? true : null,
      );
    } finally {
      end.abort();
      await load;
    }
    expect(await metricOf(nodes.endpoint("n2"), "raftkv_snapshots_received_total")).to.equal(1);
  });
});
