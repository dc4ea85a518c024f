import { randomBytes } from "node:crypto";
import { dirname } from "node:path";
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { CliError, EXIT, usageError } from "@raftkv/base/command";

const FORMAT = "raftkv-import-1";

/** These errors end an import for good (E8). */
export class Stop extends CliError {
  constructor(code: "OTHER_WRITER" | "SOURCE_WENT_BACK", message: string) {
    super(code, EXIT.refused, message);
  }
}

/**
 * The progress of an import from etcd, which `--state` saves as JSON so that a later run can resume. An outdated file
 * is safe: it only makes the next run check more.
 */
export class ImportState {
  readonly format = FORMAT;
  /** The client's name, by which a later run recognizes this one's writes. */
  readonly author = `raftkv-import-${randomBytes(4).toString("hex")}`;
  /** The ids of both clusters, and the prefix. It is empty until the import has begun. */
  sides = "";
  /** Nobody else has written to the range up to this revision of the cluster, at which it had `keys` keys. */
  checked = { revision: 0, keys: 0 };
  /** The highest revision and Raft index that etcd has reported. */
  seen = { revision: 0, index: 0 };
  /** The newest version of a key that was read from etcd. See lineage.ts. */
  anchor = { keyBase64: "", revision: 0, checksum: 0 };
  /** The last revision of etcd that the cluster has, or 0 during a copy. */
  copied = 0;
  /** When the import was last running, by this machine's clock, and the cluster's term then. */
  alive = { atMs: 0, term: 0 };
  /** Whether the range had keys before the import. */
  replaces = false;
  hasCopiedUsers = false;
  /** The role or user whose creation began last. Its grants may be incomplete. */
  creating = "";
  /** The `Stop` that has ended the import. The code is empty if there was none. */
  stopped = { code: "", message: "" };
  readonly #path: string | null;
  #savedText = "";

  /** @param path the file of `--state`, which need not exist. */
  constructor(path: string | null) {
    this.#path = path;
    if (path === null) return;
    try {
      const savedState = JSON.parse(readFileSync(path, "utf8")) as ImportState;
      if (savedState.format !== FORMAT || shapeOf(savedState) !== shapeOf(this))
        throw new Error("other fields");
      Object.assign(this, savedState);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      const why = code === undefined ? "is not the state of an import" : `cannot be read (${code})`;
      if (code !== "ENOENT" || !existsSync(dirname(path)))
        throw usageError(
          `--state is ${path}, which ${why}: name a new file in an existing folder`,
          "BAD_INPUT",
        );
    }
  }

  save(): void {
    const text = `${JSON.stringify(this)}\n`;
    if (this.#path === null || text === this.#savedText) return;
    writeFileSync(`${this.#path}.new`, text, { mode: 0o600, flush: true });
    renameSync(`${this.#path}.new`, this.#path);
    this.#savedText = text;
  }
}

const shapeOf = (state: object): string =>
  JSON.stringify(state, (_name, value: unknown) => (typeof value === "object" ? value : typeof value));
