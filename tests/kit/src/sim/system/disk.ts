import { constants } from "node:fs";
import { basename, dirname } from "node:path/posix";
import type { Random } from "@raftkv/node/internal/random";
import { systemError } from "./errors.js";
import { Directory, File } from "./inodes.js";
import type { Inode } from "./inodes.js";
import { LevelRecords } from "./level-records.js";
import type { Process } from "./process.js";
import type { World } from "./world.js";

export const ROOMY_BYTES = 2 ** 36;
const OPERATION_MS_MIN = 0.01;
const OPERATION_MS_MAX = 0.3;

/** An open file or directory. */
export interface Descriptor {
  readonly inode: Inode;
  readonly path: string;
  readonly flags: number;
  position: number;
}

/** A machine's file system. Its methods take effect at once; `later` makes them asynchronous. */
export class Disk {
  readonly root = new Directory();
  capacityBytes = ROOMY_BYTES;
  syncMs = 1;
  /** The probability that a sync takes up to two hundred times as long as usual. */
  slowSyncChance = 0;
  /** No asynchronous operation finishes before this time. */
  stalledUntilMs = 0;
  /** While this is not null, writes to the write-ahead log wait here instead of starting. */
  heldLogWrites: (() => void)[] | null = null;
  /** If true, a held write reaches the page cache, and only its sync waits. */
  holdsOnlySyncs = false;
  /** The directories that are file systems of their own. They share the space, but each can be frozen alone. */
  readonly mounts: string[] = [];
  /** The changes that wait for each frozen file system, by its mount point. */
  readonly #frozen = new Map<string, (() => void)[]>();
  /** Is called when an asynchronous sync begins. */
  onSync: () => void = () => undefined;
  readonly #world: World;
  readonly #random: Random;

  constructor(world: World) {
    this.#world = world;
    this.#random = world.random.fork();
  }

  get freeBytes(): number {
    return Math.max(0, this.capacityBytes - this.root.size);
  }

  drawMs(kind: "operation" | "sync"): number {
    const random = this.#random;
    if (kind === "operation") return random.magnitude(OPERATION_MS_MIN, OPERATION_MS_MAX);
    return (
      this.syncMs * (random.chance(this.slowSyncChance) ? random.magnitude(2, 200) : 0.5 + random.fraction())
    );
  }

  /** Runs `act` after the time that the operation takes, unless `owner` has ended by then. */
  later(owner: Process, kind: "operation" | "sync", act: () => void): void {
    if (kind === "sync") this.onSync();
    const fromMs = Math.max(owner.nowMs, this.#world.nowMs, this.stalledUntilMs);
    this.#world.at(fromMs + this.drawMs(kind), () => {
      if (owner.isAlive) act();
    });
  }

  /** Returns the innermost mount point at or above the path, or "". */
  mountOf(path: string): string {
    return this.mounts.toSorted().findLast((mount) => `${path}/`.startsWith(`${mount}/`)) ?? "";
  }

  /** Holds the asynchronous changes to one file system, as `fsfreeze` does. Returns a function that thaws it. */
  freeze(mount: string): () => void {
    const held: (() => void)[] = [];
    this.#frozen.set(mount, held);
    return () => {
      this.#frozen.delete(mount);
      for (const start of held.splice(0)) start();
    };
  }

  /** Calls `start` at once, or when the file system of `path` thaws. */
  whenThawed(path: string | null, start: () => void): void {
    const held = path === null ? undefined : this.#frozen.get(this.mountOf(path));
    if (held === undefined) start();
    else held.push(start);
  }

  find(path: string): Inode | undefined {
    let inode: Inode | undefined = this.root;
    for (const name of path.split("/")) {
      if (name !== "") inode = inode instanceof Directory ? inode.entries.get(name) : undefined;
    }
    return inode;
  }

  get(path: string): Inode {
    const inode = this.find(path);
    if (inode === undefined) throw systemError("ENOENT", path);
    return inode;
  }

  directory(path: string): Directory {
    const inode = this.get(path);
    if (inode instanceof File) throw systemError("ENOTDIR", path);
    return inode;
  }

  /** Returns the paths of all files and directories below `path`. */
  paths(path = ""): string[] {
    const inode = this.get(path);
    if (inode instanceof File) return [];
    return [...inode.entries.keys()].flatMap((name) => [`${path}/${name}`, ...this.paths(`${path}/${name}`)]);
  }

  open(path: string, flags: number): Descriptor {
    if (
      (flags & constants.O_EXCL) !== 0 ||
      ((flags & constants.O_CREAT) !== 0 && this.find(path) === undefined)
    )
      this.link(new File(), path);
    const inode = this.get(path);
    if ((flags & constants.O_TRUNC) !== 0 && inode.size > 0) fileOf(inode).truncate(0);
    return { inode, path, flags, position: 0 };
  }

  /** Writes a copy of the buffers, at the descriptor's position if `position` is null. */
  write(descriptor: Descriptor, buffers: readonly Uint8Array[], position: number | null): number {
    const file = fileOf(descriptor.inode);
    const bytes = Buffer.concat(buffers);
    const at = (descriptor.flags & constants.O_APPEND) === 0 ? (position ?? descriptor.position) : file.size;
    this.demandRoom(at + bytes.length - file.size);
    file.write(bytes, at);
    if (position === null) descriptor.position = at + bytes.length;
    return bytes.length;
  }

  demandRoom(bytes: number): void {
    if (bytes > 0 && this.capacityBytes < ROOMY_BYTES && bytes > this.freeBytes)
      throw systemError("ENOSPC", "no space left on device");
  }

  link(inode: Inode, path: string): void {
    if (this.find(path) !== undefined) throw systemError("EEXIST", path);
    this.directory(dirname(path)).change([basename(path), inode]);
  }

  /** Removes a file, or a directory with everything in it. */
  remove(path: string): void {
    this.get(path);
    this.directory(dirname(path)).change([basename(path), null]);
  }

  rename(from: string, to: string): void {
    const [source, target] = [this.directory(dirname(from)), this.directory(dirname(to))];
    const [added, inode] = [basename(to), this.get(from)];
    if (source === target) return source.change([added, inode], [basename(from), null]);
    // Each directory is synced on its own, so a power loss may undo either half of this rename.
    target.change([added, inode]);
    source.change([basename(from), null]);
  }

  /** Replaces a file by an equal copy, as a tool that synchronizes folders does. */
  replaceByCopy(path: string): void {
    const directory = this.directory(dirname(path));
    directory.change([basename(path), copyOf(fileOf(this.get(path)))]);
    directory.sync(directory.version);
  }

  /** Returns the first directory that was created, as `mkdir` does. */
  makeDirectory(path: string, isRecursive: boolean): string | undefined {
    if (isRecursive && this.find(path) instanceof Directory) return undefined;
    const first = isRecursive ? this.makeDirectory(dirname(path), true) : undefined;
    this.link(new Directory(), path);
    return isRecursive ? (first ?? path) : undefined;
  }

  /** Returns a disk with the same contents, all durable, as the snapshot of a virtual machine does. */
  copy(): Disk {
    const disk = new Disk(this.#world);
    copyInto(disk.root, this.root, this.#random);
    return disk;
  }

  losePower(): void {
    this.stalledUntilMs = 0;
    this.root.losePower(this.#random);
  }
}

function copyInto(copy: Directory, { attachment, entries }: Directory, random: Random): Directory {
  for (const [name, inode] of entries)
    copy.change([name, inode instanceof File ? copyOf(inode) : copyInto(new Directory(), inode, random)]);
  copy.sync(copy.version);
  if (!(attachment instanceof LevelRecords)) return copy;
  const records = new LevelRecords();
  records.write(attachment.records.slice(), true, random);
  copy.attachment = records;
  return copy;
}

function copyOf(file: File): File {
  const [copy, bytes] = [new File(), Buffer.alloc(file.size)];
  file.read(bytes, 0);
  copy.write(bytes, 0);
  copy.sync(copy.version);
  return copy;
}

export function fileOf(inode: Inode): File {
  if (inode instanceof Directory) throw systemError("EISDIR", "the path names a directory");
  return inode;
}
