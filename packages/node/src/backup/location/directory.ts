import { mkdir, open, readFile, readdir, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { BackupError } from "../errors.js";
import type { Location } from "./location.js";

/** A location in a directory that all members share. The directory is never created, because it may be a lost mount. */
export class DirectoryLocation implements Location {
  readonly url: string;

  constructor(path: string) {
    this.url = path;
  }

  put(name: string, bytes: Buffer): Promise<void> {
    return this.#call(async () => {
      const path = join(this.url, name);
      await mkdir(dirname(path), { recursive: true });
      const temporary = join(dirname(path), `.${basename(path)}`);
      const file = await open(temporary, "w");
      try {
        await file.writeFile(bytes);
        await file.sync();
      } finally {
        await file.close();
      }
      await rename(temporary, path);
    });
  }

  get(name: string): Promise<Buffer | null> {
    return this.#call(() => readFile(join(this.url, name)).catch(ifAbsent(null)));
  }

  list(folder: string, after = ""): Promise<string[]> {
    return this.#call(async () => {
      const names = await readdir(join(this.url, folder)).catch(ifAbsent<string[]>([]));
      return names.filter((name) => name > after && !name.startsWith(".")).sort();
    });
  }

  remove(names: readonly string[]): Promise<void> {
    return this.#call(async () => {
      for (const name of names) await rm(join(this.url, name), { force: true });
    });
  }

  close(): void {}

  async #call<T>(body: () => Promise<T>): Promise<T> {
    try {
      await stat(this.url);
      return await body();
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      throw new BackupError(code === "ENOENT" ? "BACKUP_MISSING" : "BACKUP_UNAVAILABLE", message);
    }
  }
}

function ifAbsent<T>(value: T): (error: NodeJS.ErrnoException) => T {
  return (error) => {
    if (error.code === "ENOENT") return value;
    throw error;
  };
}
