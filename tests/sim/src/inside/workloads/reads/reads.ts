// Linearizable reads at every single node (R18, R19, R28, R29). Whenever a client learns of a change, it reads that key
// from all nodes at once, which is the moment at which a node that lags would give an old answer.
import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import type { Load } from "@raftkv/jepsen-lite/run/load";
import { judgement } from "@raftkv/jepsen-lite/run/workloads/workload";
import type { Stage, Workload } from "../workload.js";
import { HOT_KEYS, PREFIX } from "./keys.js";
import { NAME, NodeLink } from "./node-link.js";
import { Reader } from "./reader.js";
import { Timeline, describeEntry } from "./timeline.js";
import { Writer } from "./writer.js";

/** Several bursts must fit into an election timeout, so that a deposed leader is left with entries of its own. */
const PAUSE_MS_MAX = 300;
const BURST_MAX = 16;
const FINDINGS_SHOWN = 5;

const TIMELINES = new WeakMap<Load, Timeline>();

export const reads: Workload = {
  name: NAME,
  faults: ["comeback", "comeback", "lag", "crash-loop"],
  // The rarest schedules of R28 and R29 occur in about one of forty runs of this workload.
  ownShare: 0.15,
  async start(stage) {
    const { isAlone, load, pauseMs, random } = stage;
    const timeline = new Timeline();
    TIMELINES.set(load, timeline);
    const client = await load.client();
    if (random.chance(0.4))
      await client.leaderLeases.on({ marginPercent: random.pick([5, 50]) }).catch(excuse);

    const links = load.endpoints.map((_, at) => new NodeLink(load, at));
    const reader = new Reader(timeline, random.fork());
    let lastChanged = random.pick(HOT_KEYS);
    const readEverywhere = (key: string): void => {
      lastChanged = key;
      for (const link of links) reader.read(link, key);
    };
    const writer = new Writer(timeline, random.fork(), readEverywhere);
    const onCompacted = (floor: number): void => {
      reader.floor = Math.max(reader.floor, floor);
      for (const link of links) reader.get(link, random.pick(HOT_KEYS), Math.max(1, floor - 1));
    };
    follow(stage, timeline, client, readEverywhere).catch((error: unknown) =>
      stage.cluster.world.fail(error),
    );

    for (const link of links) {
      const ownKey = random.pick(HOT_KEYS);
      // The loop waits for no reply, so a leader that is cut off keeps getting requests.
      load.loop(random.fork(), Math.min(pauseMs + 50, PAUSE_MS_MAX), async () => {
        link.keepUp();
        reader.read(link, random.chance(0.6) ? lastChanged : random.pick(HOT_KEYS));
        if (!link.leads) return writer.put(link, ownKey, true);
        const isBurst = random.chance(link.isWriting ? 0.6 : 0.15);
        if (random.chance(0.3)) writer.scan(link);
        const burst = isBurst ? Math.floor(random.magnitude(1, BURST_MAX)) : 0;
        for (let count = 0; count < burst; count += 1) writer.put(link, ownKey, false);
        // A compaction would break the watches of other workloads.
        if (isAlone && random.chance(0.1)) writer.compact(link, onCompacted);
        else writer.change(link, random.pick(HOT_KEYS));
      });
    }
  },
  async finish({ load }, client) {
    const timeline = TIMELINES.get(load) as Timeline;
    const { revision } = await client.put(`${PREFIX}end`, "");
    await until("the watch has reported every change", () => timeline.knownRevision >= revision);
    const findings = timeline.findings().slice(0, FINDINGS_SHOWN);
    if (findings.length > 0) throw new Error(`the reads are not linearizable: ${findings.join("\n")}`);
  },
  // The history has only the outcomes. `finish` has judged the answers.
  judge: (history) => judgement(history, true, "linearizable", [], []),
};

/** Records every state of the keys until the client is closed. */
async function follow(
  { random }: Stage,
  timeline: Timeline,
  client: Client,
  onDeleted: (key: string) => void,
): Promise<void> {
  for (;;) {
    try {
      const { entries, revision: start } = await client.getRange({ prefix: PREFIX });
      timeline.reached(start, new Map(entries.map((entry) => [entry.key, describeEntry(entry)])));
      for await (const events of client
        .watch({ prefix: PREFIX }, { fromRevision: start + 1 })
        .transactions()) {
        const state = new Map(timeline.state);
        for (const { key, kv } of events) {
          if (kv === null) state.delete(key);
          else state.set(key, describeEntry(kv));
        }
        const { key, kv, revision } = random.pick(events);
        timeline.reached(revision, state);
        timeline.told({ what: "the watch", after: 0, kind: "past", revision });
        // Only the watch tells of an expiry.
        if (kv === null) onDeleted(key);
      }
      return;
    } catch (error) {
      excuse(error);
      if ((error as RaftKvError).code === "CLOSED") return;
      timeline.missed();
    }
  }
}

function excuse(error: unknown): void {
  if (!(error instanceof RaftKvError)) throw error;
}
