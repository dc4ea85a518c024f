// Every simulated node is held to the invariants of R41. A *run* is one process of a server. The checks watch what
// reaches Raft, and know which processes really live, so they do not repeat the node's own reasoning.
import type { RunChecks, RunHello } from "@raftkv/base";
import type { Process } from "./system/process.js";
import { currentProcess } from "./system/world.js";
import type { World } from "./system/world.js";

interface Run {
  readonly serverId: string;
  /** Whether another process of this server has lived at the same time. */
  hasOverlapped: boolean;
  isCopy: boolean;
  /** The connections from the run that was last heard, by server id. */
  readonly heard: Map<string, RunHello[]>;
  readonly superseded: WeakSet<RunHello>;
}

const worlds = new WeakMap<World, Map<Process, Run>>();

function ownRun(): Run {
  const process = currentProcess();
  return worlds.get(process.world)?.get(process) as Run;
}

/** A violation ends the whole simulation, because a test may expect a node to fail for another reason. */
function invariant(holds: boolean, name: string): void {
  const { machine, world } = currentProcess();
  if (!holds) world.fail(new Error(`${machine.name} breaks "${name}" (R41)`));
}

export const runChecks: RunChecks = {
  started(serverId, isCopy) {
    const process = currentProcess();
    const runs = worlds.get(process.world) ?? new Map<Process, Run>();
    for (const other of runs.keys()) if (!other.isAlive) runs.delete(other);
    runs.set(process, {
      serverId,
      hasOverlapped: false,
      isCopy,
      heard: new Map(),
      superseded: new WeakSet(),
    });
    worlds.set(process.world, runs);
    const twins = [...runs.values()].filter((run) => run.serverId === serverId);
    for (const run of twins) run.hasOverlapped ||= twins.length > 1;
  },

  copyChanged(isCopy) {
    const run = ownRun();
    run.isCopy = isCopy;
    invariant(!isCopy || run.hasOverlapped, "only a run that has lived beside another becomes a copy");
  },

  sent() {
    invariant(!ownRun().isCopy, "a copy sends no frame");
  },

  heard(hello, presence) {
    const dialled = presence?.incarnation;
    const { heard, isCopy, superseded } = ownRun();
    invariant(!isCopy, "a copy hears no frame");
    invariant(!superseded.has(hello), "one run counts for each server id");
    if (dialled?.serverId === hello.serverId)
      invariant(dialled.runId === hello.runId, "a node hears the run to which it speaks");
    const known = heard.get(hello.serverId) ?? [];
    if (known.includes(hello)) return;
    for (const other of known) if (other.runId !== hello.runId) superseded.add(other);
    heard.set(hello.serverId, [...known.filter((other) => !superseded.has(other)), hello]);
  },
};
