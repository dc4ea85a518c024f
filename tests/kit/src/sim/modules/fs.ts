// Stands in for node:fs.
import { constants } from "node:fs";
import { promisify } from "node:util";
import { fileOf } from "../system/disk.js";
import { systemError } from "../system/errors.js";
import { currentProcess } from "../system/world.js";
import {
  closeIn,
  contentsOf,
  currentDisk,
  descriptorIn,
  inBackground,
  openIn,
  promised,
  removeFrom,
  statsOf,
  syncOf,
} from "./descriptors.js";
import type { Done } from "./descriptors.js";

export { constants };

export const existsSync = (path: string): boolean => currentDisk().find(path) !== undefined;
export const accessSync = (path: string): void => void currentDisk().get(path);
export const statSync = (path: string): object => ({
  ...statsOf(currentDisk().get(path)),
  dev: 1 + currentDisk().mounts.indexOf(currentDisk().mountOf(path)),
});
export const readdirSync = (path: string): string[] => [...currentDisk().directory(path).entries.keys()];
export const renameSync = (from: string, to: string): void => currentDisk().rename(from, to);
export const rmdirSync = (path: string): void => currentDisk().remove(path);
export const rmSync = (path: string, options?: object): void => removeFrom(currentDisk(), path, options);
export const openSync = (path: string, flags: string): number => openIn(currentProcess(), path, flags);
export const closeSync = (fd: number): void => closeIn(currentProcess(), fd);

export function realpathSync(path: string): string {
  currentDisk().get(path);
  return path;
}

/** The simulated disk has no symbolic links but those in /proc that name the open files. */
export function readlinkSync(path: string): string {
  const fd = /^\/proc\/self\/fd\/(\d+)$/.exec(path)?.[1];
  if (fd === undefined) throw systemError("EINVAL", path);
  const opened = descriptorIn(currentProcess(), Number(fd));
  return currentDisk().find(opened.path) === opened.inode ? opened.path : `${opened.path} (deleted)`;
}

export function mkdirSync(path: string, { recursive = false } = {}): string | undefined {
  return currentDisk().makeDirectory(path, recursive);
}

export function readFileSync(path: string, encoding?: BufferEncoding): Buffer | string {
  return contentsOf(currentDisk().get(path), encoding);
}

export function writeFileSync(target: string | number, data: string | Uint8Array, { flag = "w" } = {}): void {
  const fd = typeof target === "number" ? target : openSync(target, flag);
  currentDisk().write(descriptorIn(currentProcess(), fd), [Buffer.from(data)], null);
  if (fd !== target) closeSync(fd);
}

export function fsyncSync(fd: number): void {
  currentProcess().nowMs += currentDisk().drawMs("sync");
  syncOf(fd)();
}

export function readSync(
  fd: number,
  target: Buffer,
  offset: number,
  length: number,
  position: number,
): number {
  return fileOf(descriptorIn(currentProcess(), fd).inode).read(
    target.subarray(offset, offset + length),
    position,
  );
}

export function open(path: string, flags: number, _mode: number, done: Done<number>): void {
  inBackground((owner) => openIn(owner, path, flags), done);
}

export function close(fd: number, done: Done<void>): void {
  inBackground((owner) => closeIn(owner, fd), done);
}

export function fstat(fd: number, ...rest: [Done<object>] | [options: object, Done<object>]): void {
  const done = rest.length === 1 ? rest[0] : rest[1];
  inBackground((owner) => statsOf(descriptorIn(owner, fd).inode), done);
}

export function ftruncate(fd: number, size: number, done: Done<void>): void {
  inBackground((owner) => fileOf(descriptorIn(owner, fd).inode).truncate(size), done);
}

export function fsync(fd: number, done: Done<void>): void {
  inBackground(syncOf(fd), done, "sync");
}

export const fdatasync = fsync;

/** The product uses `read` only through `promisify`. */
export const read = Object.assign(() => undefined, {
  [promisify.custom]: (fd: number, target: Buffer, offset: number, length: number, position: number) =>
    promised((owner) => ({
      bytesRead: fileOf(descriptorIn(owner, fd).inode).read(
        target.subarray(offset, offset + length),
        position,
      ),
    })),
});

/** A write with O_DSYNC reaches the page cache first and the disk later, so a power loss in between can tear it. */
export function writev(fd: number, buffers: readonly Buffer[], position: number, done: Done<number>): void {
  const owner = currentProcess();
  const { disk } = owner.machine;
  const descriptor = descriptorIn(owner, fd);
  if ((descriptor.flags & constants.O_DSYNC) === 0)
    return inBackground(() => disk.write(descriptor, buffers, position), done);
  // Only the write-ahead log uses O_DSYNC.
  const unlessHeld = (isSync: boolean, act: () => void): void => {
    const start = (): void =>
      disk.whenThawed(descriptor.path, () => disk.later(owner, isSync ? "sync" : "operation", act));
    if (disk.heldLogWrites === null || disk.holdsOnlySyncs !== isSync) start();
    else disk.heldLogWrites.push(start);
  };
  const write = (): void => {
    try {
      const written = disk.write(descriptor, buffers, position);
      const { version } = descriptor.inode;
      unlessHeld(true, () => {
        descriptor.inode.sync(version);
        owner.post(() => done(null, written));
      });
    } catch (error) {
      owner.post(() => done(error as Error, 0));
    }
  };
  unlessHeld(false, write);
}
