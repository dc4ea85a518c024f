// The files and directories of a simulated disk. Each knows what a power loss may take from it.
import type { Random } from "@raftkv/node/internal/random";
import { systemError } from "./errors.js";

const SECTOR_BYTES = 512;

export type Inode = File | Directory;

/** A growing array of bytes. Gaps read as zeros. */
class Contents {
  buffer = Buffer.alloc(0);
  size = 0;

  resize(size: number): void {
    if (size > this.buffer.length) {
      const larger = Buffer.alloc(Math.max(size, 2 * this.buffer.length));
      this.buffer.copy(larger, 0, 0, this.size);
      this.buffer = larger;
    } else if (size < this.size) this.buffer.fill(0, size, this.size);
    this.size = size;
  }

  write(bytes: Uint8Array, position: number): void {
    if (position + bytes.length > this.size) this.resize(position + bytes.length);
    this.buffer.set(bytes, position);
  }
}

/** A change that is not synced yet. Without `bytes`, it truncates the file at `position`. */
interface FileChange {
  readonly position: number;
  readonly bytes: Buffer | null;
}

export class File {
  #cached = new Contents();
  readonly #durable = new Contents();
  readonly #unsynced: FileChange[] = [];
  /** The number of changes so far. A sync covers those that were made before it began. */
  version = 0;
  /** A read that includes this byte fails with EIO. */
  unreadableAt: number | null = null;

  get size(): number {
    return this.#cached.size;
  }

  read(target: Uint8Array, position: number): number {
    const { buffer, size } = this.#cached;
    const badAt = this.unreadableAt ?? -1;
    if (position <= badAt && badAt < position + target.length)
      throw Object.assign(systemError("EIO", "i/o error, read"), { syscall: "read" });
    return position >= size ? 0 : buffer.copy(target, 0, position, Math.min(size, position + target.length));
  }

  /** The file keeps `bytes`, so the caller must pass a copy. */
  write(bytes: Buffer, position: number): void {
    this.#cached.write(bytes, position);
    this.#unsynced.push({ position, bytes });
    this.version += 1;
  }

  truncate(size: number): void {
    this.#cached.resize(size);
    this.#unsynced.push({ position: size, bytes: null });
    this.version += 1;
  }

  sync(version: number): void {
    for (const { bytes, position } of this.#unsynced.splice(
      0,
      this.#unsynced.length - (this.version - version),
    )) {
      if (bytes === null) this.#durable.resize(position);
      else this.#durable.write(bytes, position);
    }
  }

  /** Flips a bit on the disk and in the page cache. */
  flip(position: number, bit: number): void {
    for (const { buffer, size } of [this.#cached, this.#durable])
      if (position < size) buffer[position] = (buffer[position] as number) ^ (1 << bit);
  }

  /** Keeps none, some or all of the sectors that were not synced, in no particular order. */
  losePower(random: Random): void {
    const keptShare = random.pick([0, 0.5, 0.9, 1]);
    for (const { bytes, position } of this.#unsynced.splice(0)) {
      if (bytes === null) {
        if (random.chance(keptShare)) this.#durable.resize(position);
        continue;
      }
      for (let from = 0, to = 0; from < bytes.length; from = to) {
        to = from + SECTOR_BYTES - ((position + from) % SECTOR_BYTES);
        if (random.chance(keptShare)) this.#durable.write(bytes.subarray(from, to), position + from);
      }
    }
    this.#cached = new Contents();
    this.#cached.write(this.#durable.buffer.subarray(0, this.#durable.size), 0);
  }
}

/** The names that one system call binds or, with null, removes. A power loss keeps all of them or none. */
type DirectoryChange = readonly (readonly [name: string, inode: Inode | null])[];

/** Data that a stand-in keeps in a directory in its own form, instead of in files. */
export interface Attachment {
  readonly size: number;
  losePower(random: Random): void;
}

export class Directory {
  entries = new Map<string, Inode>();
  attachment: Attachment | null = null;
  /** The number of changes so far. A sync covers those that were made before it began. */
  version = 0;
  readonly #durable = new Map<string, Inode>();
  readonly #unsynced: DirectoryChange[] = [];

  /** The total size of everything below this directory. */
  get size(): number {
    let size = this.attachment?.size ?? 0;
    for (const inode of this.entries.values()) size += inode.size;
    return size;
  }

  change(...change: DirectoryChange): void {
    apply(change, this.entries);
    this.#unsynced.push(change);
    this.version += 1;
  }

  sync(version: number): void {
    for (const change of this.#unsynced.splice(0, this.#unsynced.length - (this.version - version)))
      apply(change, this.#durable);
  }

  /** Keeps a prefix of the changes that were not synced, as a journalling file system does. */
  losePower(random: Random): void {
    this.sync(this.version - random.below(this.#unsynced.length + 1));
    this.#unsynced.length = 0;
    this.entries = new Map(this.#durable);
    this.attachment?.losePower(random);
    for (const inode of this.entries.values()) inode.losePower(random);
  }
}

function apply(change: DirectoryChange, entries: Map<string, Inode>): void {
  for (const [name, inode] of change) {
    if (inode === null) entries.delete(name);
    else entries.set(name, inode);
  }
}
