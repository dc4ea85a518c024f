import { Directory, File, LevelRecords, ROOMY_BYTES } from "@raftkv/kit/sim";
import type { Machine } from "@raftkv/kit/sim";
import { drawMs, last, tell, victim, victims } from "./fault.js";
import type { Fault, Scene } from "./fault.js";

const KIB = 1024;
/** These are the store's files that the node can replace with a snapshot from another member (S12). */
const STORE_FILE = /\/checkpoint$|\/tables\//;

/** The sizes of the disks that a workload has made small. */
export const DISK_SIZES = new WeakMap<object, number>();

export const diskStall: Fault = {
  name: "disk-stall",
  async strike(scene) {
    const { cluster } = scene;
    const [names, ms] = [victims(scene), drawMs(scene)];
    tell(scene, `the disks of ${names.join(" ")} stand still for ${Math.round(ms)} ms`);
    for (const name of names) cluster.machine(name).disk.stalledUntilMs = cluster.world.nowMs + ms;
    await last(scene, ms);
  },
};

export const diskFull: Fault = {
  name: "disk-full",
  async strike(scene) {
    const { cluster, operator, random } = scene;
    const names = victims(scene);
    const leftBytes = random.pick([0, 20, 600, 900]) * KIB;
    tell(scene, `the disks of ${names.join(" ")} are full but for ${leftBytes} bytes`);
    const disks = names.map((name) => cluster.machine(name).disk);
    for (const disk of disks)
      disk.capacityBytes = Math.min(disk.root.size + leftBytes, DISK_SIZES.get(disk) ?? Infinity);
    for (const name of names) operator.mayRunOutOfSpace.add(name);
    await last(scene, 2 * drawMs(scene));
    for (const disk of disks) disk.capacityBytes = DISK_SIZES.get(disk) ?? ROOMY_BYTES;
  },
};

/** Cuts the power when the next sync begins, because a power loss at a random time seldom tears a write. */
export const tornWrite: Fault = {
  name: "torn-write",
  async strike(scene) {
    const { world } = scene.cluster;
    const machine = scene.cluster.machine(victim(scene));
    let isArmed = true;
    const losePower = (): void => {
      if (!isArmed) return;
      isArmed = false;
      tell(scene, `${machine.name} loses power during a sync`);
      machine.losePower();
    };
    machine.disk.onSync = () => {
      if (isArmed) world.at(world.nowMs, losePower);
    };
    await last(scene);
    isArmed = false;
    scene.operator.revive(machine.name);
  },
};

/** Damages the store of one member in a run, so that another member always has the data. */
export const flip: Fault = {
  name: "flip",
  async strike(scene) {
    const { cluster, operator, random } = scene;
    const name = (operator.damaged ??= victim(scene));
    if (!cluster.machines.has(name)) return;
    const isDown = random.chance(0.5);
    if (isDown) cluster.kill(name);
    const place = flipBit(scene, cluster.machine(name));
    if (place !== null) operator.flipped = name;
    tell(scene, `${isDown ? `${name} is killed, and ` : ""}a bit flips in ${place ?? "no file"} of ${name}`);
    await last(scene);
    if (isDown) operator.revive(name);
  },
};

function flipBit({ operator, random }: Scene, { disk, name }: Machine): string | null {
  const paths = disk.paths().filter((path) => {
    // A store does not heal before its group has a log, which is a limit that S12 names.
    if (operator.newcomers.has(name) && path.startsWith("/data/groups/")) return false;
    const inode = disk.get(path);
    return inode instanceof File
      ? STORE_FILE.test(path) && inode.size > 0
      : (inode.attachment?.size ?? 0) > 0;
  });
  if (paths.length === 0) return null;
  const path = random.pick(paths);
  const inode = disk.get(path);
  if (inode instanceof File && random.chance(0.5)) {
    // ZFS and btrfs report a flipped bit as a failed read (S23).
    inode.unreadableAt = random.below(inode.size);
    return `${path}, with EIO,`;
  }
  if (inode instanceof File) inode.flip(random.below(inode.size), random.below(8));
  if (inode instanceof Directory && inode.attachment instanceof LevelRecords) {
    const [, value] = random.pick(inode.attachment.records);
    const at = random.below(value.length);
    value[at] = (value[at] as number) ^ (1 << random.below(8));
  }
  return path;
}
