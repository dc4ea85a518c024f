// Faults that cost a member its log. The member must never take part again, and the operator replaces it (W3, R25).
import { until } from "@raftkv/kit";
import { File } from "@raftkv/kit/sim";
import type { Machine } from "@raftkv/kit/sim";
import { last, tell, victim } from "./fault.js";
import type { Fault, Scene } from "./fault.js";

/** The layout of the log's files is described in packages/raft/src/wal. */
const SEGMENT_HEADER_BYTES = 512;
const BATCH = { magic: "RWAB", headerBytes: 48, lengthAt: 8, numberAt: 16 };

/** `lose` is called while the member is down, and returns what it has done, or null if it has done nothing. */
function losing(name: string, lose: (scene: Scene, machine: Machine) => string | null): Fault {
  return {
    name,
    strike(scene) {
      const { cluster, operator } = scene;
      return operator.change(async () => {
        // Only one member in a run loses data, so that the others always have all of it.
        const member = (operator.damaged ??= victim(scene));
        if (!cluster.machines.has(member)) return;
        cluster.kill(member);
        const loss = lose(scene, cluster.machine(member));
        if (loss !== null) operator.lost = member;
        tell(scene, `${member} is killed, and ${loss ?? "nothing else happens"}`);
        operator.revive(member);
        if (loss === null) return;
        const { process } = cluster.machine(member);
        await until(
          `${member} starts or refuses to`,
          () => process?.isAlive !== true || cluster.running.includes(member),
        );
        await last(scene);
        await operator.replace(member, false);
      });
    },
  };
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
    if (!path.endsWith(".wal") || !(file instanceof File)) continue;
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
