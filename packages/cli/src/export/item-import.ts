// Imports the items of ordered queues. An export has each key's folder before its job, and in that folder each item
// right before its note. The two count only if they are written together (docs/reference/queues.md).
import type { Client } from "@raftkv/client";
import { noteIn } from "@raftkv/client/internal";
import { Layout } from "@raftkv/client/queue-layout";
import { QUEUE_KEY } from "@raftkv/base";
import { counted } from "@raftkv/base/command";
import type { ExportEntry } from "./export-reader.js";
import type { KeyBatches } from "./key-batches.js";
import { changeOf, ifAbsent } from "./key-changes.js";
import { quoted } from "./naming.js";

/** Splits an entry of a key's folder into that folder, its namespace and its queue's name. */
const FOLDER = new RegExp(`^(.*)${QUEUE_KEY.source}ordered/[^/]+/`, "s");

export class ItemImport {
  readonly leftOut: ExportEntry[] = [];
  readonly #client: Client;
  readonly #batches: KeyBatches;
  readonly #warn: (text: string) => void;
  readonly #liveFolders: string[] = [];
  readonly #takenIds: string[] = [];
  #folder = "";
  /** The folder's latest entry, which waits to see whether a note follows. */
  #held: ExportEntry | null = null;

  constructor(client: Client, batches: KeyBatches, warn: (text: string) => void) {
    this.#client = client;
    this.#batches = batches;
    this.#warn = warn;
  }

  /** Resolves with false if the entry lies in no key's folder. */
  async add(entry: ExportEntry): Promise<boolean> {
    // Keys are Latin-1 here, so that any bytes survive.
    const key = entry.key.toString("latin1");
    const [folder, namespace, name = ""] = FOLDER.exec(key) ?? [];
    const item = this.#held;
    this.#held = null;
    if (item !== null && key === `${item.key.toString("latin1")}+`) {
      await this.#writeWithNote(item, entry, new Layout(name, namespace));
      return true;
    }
    if (item !== null) await this.#batches.add(changeOf(item));
    if (folder === undefined) return false;
    // The imported items of a key would take the numbers of those that it has, so they are left out, as its job is.
    if (folder !== this.#folder && (await this.#client.get(Buffer.from(`${folder}tail`, "latin1"))) !== null)
      this.#liveFolders.push(folder);
    this.#folder = folder;
    if (this.#liveFolders.at(-1) === folder) this.leftOut.push(entry);
    // A note without its item is dropped.
    else if (!key.endsWith("+")) this.#held = entry;
    return true;
  }

  async end(): Promise<void> {
    if (this.#held !== null) await this.#batches.add(changeOf(this.#held));
    await this.#batches.flush();
    const [[folder], [id]] = [this.#liveFolders, this.#takenIds];
    if (folder !== undefined)
      this.#warn(
        `left out the items of ${counted(this.#liveFolders.length, "key")} with items already, such as ${quoted(Buffer.from(folder, "latin1"))}`,
      );
    if (id !== undefined)
      this.#warn(
        `left out ${counted(this.#takenIds.length, "item")} whose id the queue already has, such as ${id}`,
      );
  }

  /** The key that takes the item's id is made anew here, and `JobImport` drops the export's. */
  #writeWithNote(item: ExportEntry, entry: ExportEntry, layout: Layout): Promise<void> {
    const { id = "", onceUntilMs } = noteIn(entry) ?? {};
    const keyOfId = (prefix: string): Buffer =>
      Buffer.concat([Buffer.from(prefix, "latin1"), Buffer.from(id)]);
    const pointer = { ...entry, key: keyOfId(layout.item) };
    const absent = onceUntilMs === undefined ? [pointer.key] : [pointer.key, keyOfId(layout.result)];
    const onSkipped = (): void => {
      this.leftOut.push(pointer, item, entry);
      this.#takenIds.push(quoted(Buffer.from(id)));
    };
    return this.#batches.add({ ...ifAbsent(absent, [pointer, item, entry]), onSkipped });
  }
}
