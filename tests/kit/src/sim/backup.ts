import { createHash } from "node:crypto";
import type { ClusterBackup, Destination, Point, Reached, Work, verify } from "@raftkv/node/internal/light";
import type { Store } from "@raftkv/store";
import { SimulatedDate } from "./modules/others.js";
import type { Product } from "./product.js";
import type { Bucket, BucketRequest } from "./system/bucket.js";
import type { Disk } from "./system/disk.js";
import { File } from "./system/inodes.js";
import type { Process } from "./system/process.js";
import { currentProcess } from "./system/world.js";
import type { World } from "./system/world.js";

/** With these settings, a node backs up to the simulated location. */
export const BACKUP = { backupTo: "/backup", backupKeyFile: "/backup.key" };
const KEY = Buffer.alloc(32, 7);
const OTHER_KEY = Buffer.alloc(32, 8);
/** A member may have any of these key files. The driver restores with the first. */
const KEY_FILES = { [BACKUP.backupKeyFile]: [KEY], "/other.key": [OTHER_KEY], "/both.key": [OTHER_KEY, KEY] };
const OUTSTANDING_MAX = 2;
const MANIFEST = /^(\w+)\/snapshots\/(\d+)-.*-(\w+)$/;
const WORK: Work = {
  directory: "/replay",
  onProgress: () => undefined,
  onWarning: () => undefined,
};

/** Gives a disk the key files, as a Secret that is mounted at every start does. */
export function mountKey(disk: Disk): void {
  for (const [path, keys] of Object.entries(KEY_FILES)) {
    if (disk.find(path) !== undefined) disk.remove(path);
    const file = new File();
    file.write(Buffer.from(keys.map((key) => key.toString("hex")).join("\n")), 0);
    disk.link(file, path);
  }
}

/** Watches the requests to the location, and fails the run if one breaks B1 or B5. It also reads the backup. */
export class SimulatedBackup {
  /** These two are called in the process that makes the request. */
  onPut: (name: string) => void = () => undefined;
  onRemove: (names: readonly string[]) => void = () => undefined;
  /** Is called outside of any process, when an object has been stored. */
  onStored: (name: string) => void = () => undefined;
  /** The processes that run a command, and no node. */
  readonly commands = new WeakSet<Process>();
  /** The restores add their warnings here, so that a test can check them. */
  readonly warnings: string[] = [];
  readonly #world: World;
  readonly #product: Product;
  /** A digest of the contents of every object that was ever sent. A second attempt has another salt. */
  readonly #digests = new Map<string, string>();
  readonly #stored = new Set<string>();
  readonly #outstanding = new WeakMap<Process, number>();

  constructor(world: World, product: Product) {
    this.#world = world;
    this.#product = product;
    world.bucket.onRequest = (request) => this.#watch(request);
    world.bucket.onStored = (name) => {
      this.#stored.add(name);
      this.onStored(name);
    };
  }

  get bucket(): Bucket {
    return this.#world.bucket;
  }

  /** Lists the clusters in the location, in the order in which they were last written. */
  catalog(): Promise<ClusterBackup[]> {
    return this.#product.backup.catalogOf(this.#destination().location);
  }

  /** Lists the named cluster, or the one that was written last. */
  async latest(clusterId = ""): Promise<ClusterBackup> {
    const backup = (await this.catalog()).findLast((one) => one.clusterId.startsWith(clusterId));
    if (backup === undefined) throw new Error("the location holds no backup");
    return backup;
  }

  /** Does what `raftkv backup verify --all` does. */
  async verify(): ReturnType<typeof verify> {
    const backup = await this.latest();
    return this.#product.backup.verify(this.folder(backup.clusterId), backup, true, WORK);
  }

  /** Replays the backup to a point, and returns what `look` finds in that store. */
  async restore<T>(
    point: Point,
    look: (store: Store, reached: Reached) => Promise<T> | T,
    clusterId?: string,
  ): Promise<T> {
    const backup = await this.latest(clusterId);
    const own = point instanceof Date ? new SimulatedDate(point.getTime()) : point;
    const work = { ...WORK, onWarning: (text: string) => void this.warnings.push(text) };
    const reached = await this.#product.backup.replayTo(this.folder(backup.clusterId), backup, own, work);
    try {
      return await look(reached.replay.store, reached);
    } finally {
      await reached.replay.close();
    }
  }

  /** Returns a cluster's folder, which reads and writes objects with the key. */
  folder(clusterId: string): ReturnType<Destination["folder"]> {
    return this.#destination().folder(clusterId);
  }

  #destination(): Destination {
    return new this.#product.backup.Destination(BACKUP.backupTo, BACKUP.backupKeyFile, {});
  }

  #watch({ bytes, kind, machine, names }: BucketRequest): (() => void) | undefined {
    const [name = ""] = names;
    if (kind === "remove") this.onRemove(names);
    if (bytes !== null) this.#checkPut(name, this.#product.backup.unseal([KEY, OTHER_KEY], name, bytes));
    // A replay reads ahead, but its process has no log that a hanging mount could hold up.
    const isReplay =
      kind === "get" &&
      (machine.disk.find("/data/auto-restore") !== undefined || this.commands.has(currentProcess()));
    if (isReplay || machine.name === "driver") return undefined;
    const process = currentProcess();
    const count = (change: number): number => {
      const outstanding = (this.#outstanding.get(process) ?? 0) + change;
      this.#outstanding.set(process, outstanding);
      return outstanding;
    };
    if (count(1) > OUTSTANDING_MAX) this.#fail(`has a third request outstanding: ${kind} ${name} (B5)`);
    return () => void count(-1);
  }

  #checkPut(name: string, contents: Buffer): void {
    const digest = createHash("sha1").update(contents).digest("hex");
    if ((this.#digests.get(name) ?? digest) !== digest) this.#fail(`changes the object ${name} (B1)`);
    this.#digests.set(name, digest);
    const [, clusterId, index, id] = MANIFEST.exec(name) ?? [];
    const { parts = 0 } = id === undefined ? {} : (JSON.parse(contents.toString()) as { parts: number });
    for (let number = 1; number <= parts; number += 1)
      if (!this.#stored.has(`${clusterId}/parts/${index}-${id}-${number}`))
        this.#fail(`stores ${name} before its part ${number} (B1)`);
    this.onPut(name);
  }

  #fail(text: string): void {
    this.#world.fail(new Error(`${currentProcess().machine.name} ${text}`));
  }
}
