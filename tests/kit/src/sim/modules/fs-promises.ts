// Stands in for node:fs/promises.
import { fileOf } from "../system/disk.js";
import type { Disk } from "../system/disk.js";
import { systemError } from "../system/errors.js";
import { currentProcess } from "../system/world.js";
import {
  closeIn,
  contentsOf,
  descriptorIn,
  openIn,
  promised,
  removeFrom,
  statsOf,
  syncOf,
} from "./descriptors.js";

const BLOCK_BYTES = 4_096;
const EXT4 = 0xef53;

class FileHandle {
  readonly fd: number;
  #isClosed = false;

  constructor(fd: number) {
    this.fd = fd;
  }

  read(target: Buffer, offset: number, length: number, position: number): Promise<{ bytesRead: number }> {
    const part = target.subarray(offset, offset + length);
    return promised((owner) => ({
      bytesRead: fileOf(descriptorIn(owner, this.fd).inode).read(part, position),
    }));
  }

  write(data: Buffer | string, offset = 0, length?: number): Promise<{ bytesWritten: number }> {
    const bytes = typeof data === "string" ? Buffer.from(data) : data;
    const part = bytes.subarray(offset, length === undefined ? undefined : offset + length);
    return promised((owner) => ({
      bytesWritten: owner.machine.disk.write(descriptorIn(owner, this.fd), [part], null),
    }));
  }

  async writeFile(data: Buffer | string): Promise<void> {
    await this.write(data);
  }

  truncate(size: number): Promise<void> {
    return promised((owner) => fileOf(descriptorIn(owner, this.fd).inode).truncate(size));
  }

  stat(): Promise<object> {
    return promised((owner) => statsOf(descriptorIn(owner, this.fd).inode));
  }

  sync(): Promise<void> {
    return promised(syncOf(this.fd), "sync");
  }

  datasync(): Promise<void> {
    return this.sync();
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    await promised((owner) => closeIn(owner, this.fd));
  }
}

function onDisk<T>(act: (disk: Disk) => T): Promise<T> {
  return promised((owner) => act(owner.machine.disk));
}

export const open = (path: string, flags: string): Promise<FileHandle> =>
  promised((owner) => new FileHandle(openIn(owner, path, flags)), "operation", flags === "r" ? null : path);
export const utimes = (path: string): Promise<void> => promised(() => undefined, "operation", path);
export const access = (path: string): Promise<void> => onDisk((disk) => void disk.get(path));
/** The simulated disk has no symbolic links. */
export const readlink = (path: string): Promise<string> => Promise.reject(systemError("EINVAL", path));
export const stat = (path: string): Promise<object> => onDisk((disk) => statsOf(disk.get(path)));
export const link = (from: string, to: string): Promise<void> =>
  onDisk((disk) => disk.link(disk.get(from), to));
export const rename = (from: string, to: string): Promise<void> => onDisk((disk) => disk.rename(from, to));
export const unlink = (path: string): Promise<void> => onDisk((disk) => disk.remove(path));
export const rm = (path: string, options?: object): Promise<void> =>
  onDisk((disk) => removeFrom(disk, path, options));

export function mkdir(path: string, { recursive = false } = {}): Promise<string | undefined> {
  return onDisk((disk) => disk.makeDirectory(path, recursive));
}

/** A real file system promises no order of names, so the seed chooses one. */
export function readdir(path: string): Promise<string[]> {
  const { random } = currentProcess();
  return onDisk((disk) => random.shuffled([...disk.directory(path).entries.keys()]));
}

export function readFile(path: string, encoding?: BufferEncoding): Promise<Buffer | string> {
  return onDisk((disk) => contentsOf(disk.get(path), encoding));
}

export async function writeFile(path: string, data: Buffer | string): Promise<void> {
  const file = await open(path, "w");
  try {
    await file.writeFile(data);
  } finally {
    await file.close();
  }
}

export function statfs(): Promise<object> {
  return onDisk(({ capacityBytes, freeBytes }) => ({
    type: EXT4,
    bsize: BLOCK_BYTES,
    blocks: Math.floor(capacityBytes / BLOCK_BYTES),
    bavail: Math.floor(freeBytes / BLOCK_BYTES),
  }));
}
