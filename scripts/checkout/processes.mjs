// Checks whether a process is still running. A pid is not enough, since pids are reused and zombies keep theirs.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, readdirSync } from "node:fs";

/** @typedef {{ pid: number, group: number, started: string, hasEnded: boolean }} Process */

/** @returns {Process[]} */
function fromProc(pid) {
  const pids = pid === null ? readdirSync("/proc").filter((name) => /^\d+$/.test(name)) : [pid];
  return pids.flatMap((each) => {
    try {
      const stat = readFileSync(`/proc/${each}/stat`, "utf8");
      // Parsing starts at the third field of proc(5), because the command name before it may contain anything.
      const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
      return {
        pid: Number(each),
        group: Number(fields[2]),
        started: fields[19],
        hasEnded: fields[0] === "Z",
      };
    } catch {
      return [];
    }
  });
}

/** @returns {Process[]} */
export function fromPs(pid) {
  const args = [...(pid === null ? ["-A"] : ["-p", String(pid)]), "-o", "pid=,pgid=,state=,lstart="];
  const { stdout } = spawnSync("ps", args, {
    encoding: "utf8",
    env: { ...process.env, LC_ALL: "C", TZ: "UTC" },
  });
  return [...(stdout ?? "").matchAll(/^ *(\d+) +(\d+) +(\S+) +(.+)$/gm)].map(
    ([, each, group, state, started]) => ({
      pid: Number(each),
      group: Number(group),
      started: started.replaceAll(/\W/g, ""),
      hasEnded: state.startsWith("Z"),
    }),
  );
}

/** Lists the process `pid`, or all processes for null. */
const listed = existsSync("/proc/self/stat") ? fromProc : fromPs;

/** Returns an identifier that differs for any later process with the same pid. */
export function identityOf(pid) {
  return `${pid}-${listed(pid)[0]?.started ?? ""}`;
}

/** With `asGroup`, a process counts as running while any member of its process group is running. */
export function isRunning(identity, { asGroup }) {
  const [pid, started] = identity.split("-");
  const [found] = listed(Number(pid));
  if (found !== undefined && found.started !== started) return false;
  if (found !== undefined && !found.hasEnded) return true;
  return asGroup && listed(null).some(({ group, hasEnded }) => group === Number(pid) && !hasEnded);
}
