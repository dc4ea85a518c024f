// Fakes the `Folder` through which a `Backup` reaches its location. It keeps only the names of the objects.
import { BackupError } from "../../dist/backup/errors.js";
import type { BackupErrorCode } from "../../dist/backup/errors.js";
import { parseName } from "../../dist/backup/format/names.js";
import type { Kind } from "../../dist/backup/format/names.js";
import { VERSION } from "../../dist/base/version.js";
import { encodedEntries } from "./log-in-memory.js";

/** A folder in memory. It notes each request, such as "list log" or "write parts", and can fail or delay it. */
export class FakeBackupFolder {
  readonly clusterId = "cluster";
  readonly keyIds = ["key"];
  readonly location = { url: "memory", pages: this.#pagesToPrune.bind(this) };
  readonly names: Set<string>;
  readonly failures = new Map<string, BackupErrorCode>();
  readonly #clock: { readonly nowMs: number };
  readonly #requests: { readonly request: string; readonly atMs: number }[] = [];
  readonly #delays = new Map<string, Promise<void>>();

  constructor(clock: { readonly nowMs: number }, names: readonly string[]) {
    this.#clock = clock;
    this.names = new Set(names);
  }

  get writes(): string[] {
    return this.#requests.map(({ request }) => request).filter((request) => request.startsWith("write"));
  }

  timesOf(wanted: string): number[] {
    return this.#requests.filter(({ request }) => request === wanted).map(({ atMs }) => atMs);
  }

  /** Keeps such requests waiting until the returned function is called. */
  hold(request: string): () => void {
    let release = (): void => {};
    this.#delays.set(request, new Promise((resolve) => (release = resolve)));
    return release;
  }

  async list(kind: Kind, fromIndex = 0) {
    await this.#serve(`list ${kind}`);
    const objects = this.#namesIn(kind).flatMap((name) => parseName(kind, name) ?? []);
    return objects.filter(({ index }) => index >= fromIndex);
  }

  async neighbours() {
    return [];
  }

  async manifest() {
    await this.#serve("read manifest");
    return { version: VERSION };
  }

  async read() {
    await this.#serve("read log");
    return encodedEntries(5, 5);
  }

  async *snapshotFile() {
    await this.#serve("read snapshot");
    yield Buffer.alloc(0);
  }

  async write(name: string) {
    await this.#serve(`write ${name.split("/")[0]}`);
    this.names.add(name);
  }

  async remove(names: readonly string[]) {
    for (const name of names) this.names.delete(name);
  }

  async *#pagesToPrune(path: string, { before }: { before: string }) {
    const kind = path.replace("cluster/", "");
    await this.#serve(`prune ${kind}`);
    yield this.#namesIn(kind).flatMap((name) => (name < before ? { name } : []));
  }

  #namesIn(kind: string): string[] {
    const paths = [...this.names].filter((name) => name.startsWith(`${kind}/`));
    return paths.map((path) => path.replace(`${kind}/`, "")).sort();
  }

  async #serve(request: string): Promise<void> {
    this.#requests.push({ request, atMs: this.#clock.nowMs });
    await this.#delays.get(request);
    const code = this.failures.get(request);
    if (code !== undefined) throw new BackupError(code, `cannot ${request}`);
  }
}
