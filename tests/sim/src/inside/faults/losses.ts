// Faults that cost a member its log. Its server must never take part again (W3, R25). With --auto, the node is only
// restarted, and the leader replaces the server (R30, R32). Otherwise the operator replaces it.
import { until } from "@raftkv/kit";
import { File, pause } from "@raftkv/kit/sim";
import type { Machine } from "@raftkv/kit/sim";
import { last, tell, victim } from "./fault.js";
import type { Fault, Scene } from "./fault.js";

/** The layout of the log's files is described in packages/raft/src/wal. */
const SEGMENT_HEADER_BYTES = 512;
const BATCH = { magic: "RWAB", headerBytes: 48, lengthAt: 8, numberAt: 16 };
/** A node with --auto must have its vote back within this time, which is far longer than the faults last. */
const RETURN = { limitMs: 120_000, everyMs: 300 };
const PROBE_MS = 1_000;

/** `lose` is called while the member is down, and returns what it has done, or null if it has done nothing. */
function losing(name: string, lose: (scene: Scene, machine: Machine) => string | null): Fault {
  return {
    name,
    strike(scene) {
      const { cluster, operator, plan, random } = scene;
      return operator.change(async () => {
        // Only one member at a time loses data, so that the others always have all of it.
        const member = (operator.damaged ??= victim(scene));
        if (!cluster.machines.has(member)) return;
        cluster.kill(member);
        const before = serverIdOf(scene, member);
        // Without a member that has data, half of the voters would be witnesses.
        const isSpared =
          cluster.settings.get(member)?.witness === true ||
          cluster.names.length - 1 > 2 * plan.cluster.witnesses;
        const returns = plan.isAuto && isSpared;
        const loss = lose(scene, cluster.machine(member));
        if (loss !== null && returns) operator.returning = member;
        else if (loss !== null) operator.lost = member;
        tell(scene, `${member} is killed, and ${loss ?? "nothing else happens"}`);
        operator.revive(member);
        if (loss === null) return;
        if (returns) return harassReturn(scene, member, before);
        const { process } = cluster.machine(member);
        await until(
          `${member} starts or refuses to`,
          () => process?.isAlive !== true || cluster.running.includes(member),
        );
        await last(scene);
        await (isSpared && (plan.isBrief || random.chance(0.5))
          ? operator.replaceInPlace(member)
          : operator.replace(member, false));
      });
    },
  };
}

function serverIdOf({ cluster }: Scene, name: string): string | null {
  return /"serverId": ?"(\w+)"/.exec(cluster.read(name, "node.json") ?? "")?.[1] ?? null;
}

/** Kills leaders and wipes the node again while it is being replaced, and resolves once a new server votes. */
async function harassReturn(scene: Scene, name: string, before: string | null): Promise<void> {
  const { cluster, operator, over, random } = scene;
  const isListed = async (): Promise<boolean> => (await cluster.status(name)).clusterId !== null;
  for (let left = random.pick([0, 1, 3]); left > 0 && !over.aborted; left -= 1) {
    if (random.chance(0.5))
      await until(`${name} has joined`, async () => over.aborted || (await isListed()), RETURN);
    await last(scene);
    const struck = random.chance(0.3) ? name : (operator.leader ?? name);
    if (over.aborted || !cluster.machines.has(struck)) break;
    tell(scene, `${struck} is ${struck === name ? "wiped" : "killed"} during the replacement of ${name}`);
    if (struck === name) cluster.wipe(name);
    else cluster.kill(struck);
    await last(scene);
    operator.revive(struck);
  }
  // Another fault may lose the answer without closing the connection.
  const votes = async (): Promise<boolean> =>
    (await Promise.race([cluster.page(name, "/voting"), pause(PROBE_MS)]))?.status === 200;
  await until(`${name} votes again`, votes, RETURN);
  if (serverIdOf(scene, name) === before) throw new Error(`${name} takes part although it has lost its log`);
  operator.returning = null;
  if (operator.flipped === null) operator.damaged = null;
}

export const wipe = losing("wipe", ({ cluster }, { name }) => {
  cluster.wipe(name);
  return "its disk is wiped";
});

export const logDamage = losing("log-damage", ({ random }, machine) => {
  // The last batch may be torn, and then damage to the one before it cannot be told from a torn write either.
  const batches = batchesOf(machine).slice(0, -2);
  if (batches.length === 0) return null;
  const { file, from, path, to } = random.pick(batches);
  const at = random.chance(0.1) ? random.below(SEGMENT_HEADER_BYTES) : random.between(from, to - 1);
  file.flip(at, random.below(8));
  return `a bit flips in byte ${at} of ${path}`;
});

interface Batch {
  readonly path: string;
  readonly file: File;
  readonly from: number;
  readonly to: number;
}

/** Returns the log's batches in order. The old batches in a recycled segment are left out, as their numbers are lower. */
function batchesOf({ disk }: Machine): Batch[] {
  const batches: Batch[] = [];
  const header = Buffer.alloc(BATCH.headerBytes);
  let number = 0;
  for (const path of disk.paths().sort()) {
    const file = disk.get(path);
    // A log that was moved aside is never read again.
    if (!path.endsWith(".wal") || path.includes("/damaged-") || !(file instanceof File)) continue;
    for (let from = SEGMENT_HEADER_BYTES; file.read(header, from) === header.length;) {
      if (header.toString("latin1", 0, 4) !== BATCH.magic || header.readUInt32LE(BATCH.numberAt) <= number)
        break;
      number = header.readUInt32LE(BATCH.numberAt);
      const to = from + Math.max(header.length, header.readUInt32LE(BATCH.lengthAt));
      batches.push({ path, file, from, to });
      from = to;
    }
  }
  return batches;
}
