import { randomBytes } from "node:crypto";
import { mkdir, open, opendir, readFile, rename, stat, unlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { syncDirectory } from "raft-ts/internal/sync-directory";
import { BackupError } from "../errors.js";
import { isWithin } from "./location.js";
import type { Listed, Listing, Location } from "./location.js";

const PAGE = 500;
const TEMPORARY = /^\.raftkv-[\da-f]{16}$/;
/** No write takes this long, so an older temporary file belongs to a writer that was killed. */
const STALE_MS = 3_600_000;
/** Some network file systems cannot sync a directory. */
const IF_SUPPORTED = { tolerated: ["EINVAL", "ENOTSUP"] } as const;

/**
 * A backup location in a directory that all members share. The directory is never created, because it may be a lost
 * mount. No call has a timeout: a hung call still occupies a thread, so its caller must not be freed to make another
 * (B5).
 */
export class DirectoryLocation implements Location {
  readonly url: string;
  readonly isOrdered = false;
  /** When each folder was last swept, by the file server's clock. */
  readonly #sweptMs = new Map<string, number>();
  readonly #requireCurrentMount: () => Promise<void>;

  constructor(path: string, requireCurrentMount = (): Promise<void> => Promise.resolve()) {
    this.url = path;
    this.#requireCurrentMount = requireCurrentMount;
  }

  async put(name: string, bytes: Buffer): Promise<void> {
    await this.#requireCurrentMount();
    return this.#call(async () => {
      const folder = await this.#makeFolders(name.split("/").slice(0, -1));
      const temporary = join(folder, `.raftkv-${randomBytes(8).toString("hex")}`);
      let writtenMs: number;
      try {
        writtenMs = await writeSynced(temporary, bytes);
        await rename(temporary, join(this.url, name));
      } catch (error) {
        await unlink(temporary).catch(() => undefined);
        throw error;
      }
      await syncDirectory(folder, IF_SUPPORTED);
      // The object is already stored, so a failure to clean up is ignored.
      await this.#sweep(folder, writtenMs).catch(() => undefined);
    });
  }

  get(name: string): Promise<Buffer | null> {
    return this.#call(() => readFile(join(this.url, name)).catch(this.#ifAbsent(null)));
  }

  async *pages(folder: string, listing: Listing = {}): AsyncGenerator<Listed[], void, void> {
    await this.#requireCurrentMount();
    const path = join(this.url, folder);
    const page: Listed[] = [];
    try {
      for await (const { name } of await opendir(path, { bufferSize: PAGE }).catch(this.#ifAbsent([]))) {
        if (name.startsWith(".") || !isWithin(name, listing)) continue;
        const stats = listing.withSizes
          ? await stat(join(path, name)).catch(this.#ifAbsent(null))
          : { size: null };
        if (stats !== null && page.push({ name, bytes: stats.size }) === PAGE) yield page.splice(0);
      }
    } catch (error) {
      throw toBackupError(this.url, error as NodeJS.ErrnoException);
    }
    yield page;
  }

  remove(names: readonly string[]): Promise<void> {
    return this.#call(async () => {
      const paths = names.map((name) => join(this.url, name));
      for (const path of paths) await unlink(path).catch(this.#ifAbsent(undefined));
      // A manifest must not come back after a power loss, once its parts are gone (B7).
      for (const folder of new Set(paths.map((path) => dirname(path))))
        await syncDirectory(folder, IF_SUPPORTED).catch(this.#ifAbsent(undefined));
    });
  }

  close(): void {}

  /** Creates one level at a time, because a recursive `mkdir` would also create a root that has vanished. */
  async #makeFolders(names: readonly string[]): Promise<string> {
    // Another member may have created the folders, and died before it synced them.
    const isFirstWrite = !this.#sweptMs.has(join(this.url, ...names));
    let folder = join(this.url);
    for (const name of names) {
      const mkdirResult = await mkdir(join(folder, name)).catch(ignoring(["EEXIST"]));
      // The result is false if the folder existed already.
      if (mkdirResult !== false || isFirstWrite) await syncDirectory(folder, IF_SUPPORTED);
      folder = join(folder, name);
    }
    return folder;
  }

  /** Deletes the temporary files that killed writers left in a folder, at most once per `STALE_MS`. */
  async #sweep(folder: string, nowMs: number): Promise<void> {
    if (nowMs - (this.#sweptMs.get(folder) ?? -Infinity) < STALE_MS) return;
    this.#sweptMs.set(folder, nowMs);
    for await (const { name } of await opendir(folder, { bufferSize: PAGE }))
      if (TEMPORARY.test(name) && nowMs - (await stat(join(folder, name))).mtimeMs > STALE_MS)
        await unlink(join(folder, name));
  }

  /** A file counts as absent only if the root is still there afterwards. A lost mount must not look empty (B10). */
  #ifAbsent<T>(value: T): (error: NodeJS.ErrnoException) => Promise<T> {
    return async (error) => {
      if (error.code !== "ENOENT") throw error;
      await stat(this.url);
      return value;
    };
  }

  async #call<T>(body: () => Promise<T>): Promise<T> {
    try {
      return await body();
    } catch (error) {
      throw toBackupError(this.url, error as NodeJS.ErrnoException);
    }
  }
}

/** Resolves to the file's modification time. The umask alone limits who may read it, since it is encrypted. */
async function writeSynced(path: string, bytes: Buffer): Promise<number> {
  const file = await open(path, "wx");
  try {
    await file.writeFile(bytes);
    await file.sync();
    return (await file.stat()).mtimeMs;
  } finally {
    await file.close();
  }
}

/** Returns an error handler that turns these error codes into `false`, and rethrows all others. */
function ignoring(codes: readonly string[]): (error: NodeJS.ErrnoException) => false {
  return (error) => {
    if (codes.includes(error.code ?? "")) return false;
    throw error;
  };
}

function toBackupError(root: string, { code, message }: NodeJS.ErrnoException): BackupError {
  const saying = (what: string): string => `${root} ${what} (${message})`;
  switch (code ?? "") {
    case "ENOENT":
    case "ENOTDIR":
      return new BackupError("BACKUP_MISSING", saying("is missing or not a directory: mount or create it"));
    case "EACCES":
    case "EPERM":
      return new BackupError(
        "BACKUP_DENIED",
        saying("denies access: let the user of every member read and write it and its folders"),
      );
    case "EROFS":
      return new BackupError(
        "BACKUP_DENIED",
        saying(
          "is read-only: mount it writable, and under systemd set ProtectSystem=full or list it in ReadWritePaths=",
        ),
      );
    case "ENOSPC":
    case "EDQUOT":
      return new BackupError("BACKUP_FULL", saying("is full: make room, or lower --backup-keep-ms"));
    default:
      return new BackupError("BACKUP_UNAVAILABLE", saying("fails: check the disk or the mount"));
  }
}
