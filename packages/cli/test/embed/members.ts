import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { PATIENT, closeWithTest, temporaryDirectory } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import { nodeProcessState, sendSignal } from "@raftkv/launcher";
import type { EmbedOptions } from "../../dist/embed.js";

/** Returns the options of `count` members, which are named a, b and c. Their nodes and files end with the test. */
export async function planMembers(count: 1 | 3): Promise<[EmbedOptions, ...EmbedOptions[]]> {
  const directory = temporaryDirectory();
  const addresses = (await freePorts(2 * count)).map((port) => `127.0.0.1:${port}`);
  const names = ["a", "b", "c"].slice(0, count);
  const members = Object.fromEntries(
    names.map((name) => [name, { peer: addresses.pop() ?? "", client: addresses.pop() ?? "" }]),
  );
  const quick = count === 1 ? { heartbeatMs: 25, electionTimeoutMs: 75 } : {};
  const settings = { ...PATIENT, ...quick };
  const all = names.map((name) => ({ name, dataDir: join(directory, name), members, settings }));
  closeWithTest({
    close() {
      for (const pid of all.flatMap(nodesOf)) sendSignal(pid, "SIGKILL");
      rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
    },
  });
  return all as [EmbedOptions, ...EmbedOptions[]];
}

/** Returns the pids of the node processes of a member. */
export function nodesOf({ dataDir }: Pick<EmbedOptions, "dataDir">): number[] {
  const pids = readdirSync("/proc").map(Number).filter(Number.isInteger);
  return pids.filter((pid) => nodeProcessState(pid, dataDir) === "running");
}

/** Returns the pid of a member's only node process. */
export function nodeOf(member: EmbedOptions): number {
  const [pid, ...others] = nodesOf(member);
  if (pid === undefined || others.length > 0) throw new Error(`${member.name} does not run exactly one node`);
  return pid;
}
