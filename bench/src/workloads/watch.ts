import { closedJob } from "./closed.js";
import type { Workload } from "./workload.js";

const WATCHERS = 1000;
const WRITERS = 64;

/** Every event reaches every watcher. An event's latency counts from the sending of its put. */
export const watch: Workload = {
  name: "watch",
  title: `watch: 1 writer, ${WATCHERS.toLocaleString("en-US")} watchers`,
  unit: "events",
  needsKeys: false,
  countsMemory: false,
  job: (context) => closedJob(context, WATCHERS, { mode: "watch", operation: "put" }),
};

/** Each key has a watch of its own, so every put makes one event. */
export const watched: Workload = {
  name: "watched",
  title: `put to ${WATCHERS.toLocaleString("en-US")} watched keys, ${WRITERS} clients`,
  unit: "puts",
  needsKeys: false,
  countsMemory: false,
  job: (context) => closedJob(context, WRITERS, { mode: "closed-watched", operation: "put", keys: WATCHERS }),
};
