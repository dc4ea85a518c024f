// The parts that the stand-ins of node:fs and node:fs/promises share.
import { constants } from "node:fs";
import { fileOf } from "../system/disk.js";
import type { Descriptor, Disk } from "../system/disk.js";
import { systemError } from "../system/errors.js";
import { Directory } from "../system/inodes.js";
import type { Inode } from "../system/inodes.js";
import type { Process } from "../system/process.js";
import { currentProcess } from "../system/world.js";

const { O_APPEND, O_CREAT, O_EXCL, O_RDONLY, O_RDWR, O_TRUNC } = constants;
const FLAGS: Readonly<Record<string, number>> = {
  r: O_RDONLY,
  w: O_RDWR | O_CREAT | O_TRUNC,
  wx: O_RDWR | O_CREAT | O_EXCL,
  "a+": O_RDWR | O_CREAT | O_APPEND,
};

export type Done<T> = (error: Error | null, result: T) => void;

/** The numbers 0 to 2 belong to the standard streams. */
const newTable = (): (Descriptor | null)[] => [null, null, null];

export function currentDisk(): Disk {
  return currentProcess().machine.disk;
}

export function openIn(owner: Process, path: string, flags: string | number): number {
  const bits = typeof flags === "number" ? flags : FLAGS[flags];
  if (bits === undefined) throw new Error(`the simulated disk does not know the flags "${flags}"`);
  return owner.local(newTable).push(owner.machine.disk.open(path, bits)) - 1;
}

export function descriptorIn(owner: Process, fd: number): Descriptor {
  const descriptor = owner.local(newTable)[fd] ?? null;
  if (descriptor === null) throw systemError("EBADF", `file descriptor ${fd}`);
  return descriptor;
}

export function closeIn(owner: Process, fd: number): void {
  descriptorIn(owner, fd);
  owner.local(newTable)[fd] = null;
}

/**
 * Runs `act` a little later, as the thread pool would, and then calls `done` in the current process.
 * @param changed is the path that `act` changes, if it has to wait for a frozen file system.
 */
export function inBackground<T>(
  act: (owner: Process) => T,
  done: Done<T>,
  kind: "operation" | "sync" = "operation",
  changed: string | null = null,
): void {
  const owner = currentProcess();
  const { disk } = owner.machine;
  const run = (): void => {
    try {
      const result = act(owner);
      owner.post(() => done(null, result));
    } catch (error) {
      owner.post(() => done(error as Error, undefined as T));
    }
  };
  disk.whenThawed(changed, () => disk.later(owner, kind, run));
}

export function promised<T>(
  act: (owner: Process) => T,
  kind: "operation" | "sync" = "operation",
  changed: string | null = null,
): Promise<T> {
  return new Promise((resolve, reject) => {
    inBackground(act, (error, result) => (error === null ? resolve(result) : reject(error)), kind, changed);
  });
}

/** Returns an action that makes durable the changes that `fd` has now, and no later ones. */
export function syncOf(fd: number): () => void {
  const { inode } = descriptorIn(currentProcess(), fd);
  const { version } = inode;
  return () => inode.sync(version);
}

export function contentsOf(inode: Inode, encoding?: BufferEncoding): Buffer | string {
  const bytes = Buffer.allocUnsafe(inode.size);
  fileOf(inode).read(bytes, 0);
  return encoding === undefined ? bytes : bytes.toString(encoding);
}

const inodeNumbers = new WeakMap<Inode, number>();
let lastInodeNumber = 0;

export function statsOf(inode: Inode): {
  ino: number;
  size: number;
  isDirectory(): boolean;
  isFile(): boolean;
} {
  const isDirectory = inode instanceof Directory;
  const ino = inodeNumbers.get(inode) ?? ++lastInodeNumber;
  inodeNumbers.set(inode, ino);
  return { ino, size: inode.size, isDirectory: () => isDirectory, isFile: () => !isDirectory };
}

export function removeFrom(disk: Disk, path: string, options: { readonly force?: boolean } = {}): void {
  if (options.force !== true || disk.find(path) !== undefined) disk.remove(path);
}
