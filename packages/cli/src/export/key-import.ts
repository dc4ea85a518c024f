import { compare } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { queueOfTimeStream } from "@raftkv/client/internal";
import { QUEUES_PREFIX } from "@raftkv/client/queue-layout";
import type { ExportEntry } from "./export-reader.js";
import { ItemImport } from "./item-import.js";
import { JobImport } from "./job-import.js";
import type { KeyBatches, KeyChange } from "./key-batches.js";
import { changeOf, ifAbsent } from "./key-changes.js";
import { StreamImport } from "./stream-import.js";
import type { StreamLine } from "./stream-lines.js";

/** The key and value that map an HTTP stream's path to the id of its records (docs/reference/http-streams.md). */
const HTTP_PATH = { key: "http-streams/paths/", value: /^\{"id":"([0-9a-f]{32})",/ };

export type RecordImport = Pick<StreamImport, "add" | "flush" | "end">;

/**
 * Imports keys. Jobs and HTTP streams span several keys, and are written so that running programs never see only a part
 * of one. With `sparesKeys` (--if-absent), existing keys are not overwritten.
 */
export class KeyImport {
  /** The number of keys that were left alone because they exist. */
  sparedKeys = 0;
  readonly #sparesKeys: boolean;

  readonly #client: Client;
  readonly #batches: KeyBatches;
  readonly #jobs: JobImport;
  readonly #items: ItemImport;
  /** The paths of streams over HTTP, which are written last. */
  readonly #httpPaths: KeyChange[] = [];

  constructor(client: Client, batches: KeyBatches, warn: (text: string) => void, sparesKeys = false) {
    this.#sparesKeys = sparesKeys;
    this.#client = client;
    this.#batches = batches;
    this.#jobs = new JobImport(batches, warn);
    this.#items = new ItemImport(client, batches, warn);
  }

  /** The number of added keys that were not written, because they exist or their jobs were left out. */
  get leftOutKeys(): number {
    return this.#jobs.leftOutKeys + this.#items.leftOut.length + this.sparedKeys;
  }

  /** Returns whether the cluster has all that was left out of its queues, so that nothing is missing. */
  async isWhole(): Promise<boolean> {
    const { leftOut, leftOutKeys } = this.#jobs;
    for (const { key, value } of [...leftOut, ...this.#items.leftOut]) {
      const stored = await this.#client.get(key);
      if (stored === null || !value.equals(stored.value)) return false;
    }
    return leftOut.length === leftOutKeys;
  }

  /** Imports one key, which is a part of a job, an ordinary key, or the path of an HTTP stream. */
  async add(entry: ExportEntry): Promise<void> {
    const { key, value } = entry;
    if (key.includes(QUEUES_PREFIX) && ((await this.#items.add(entry)) || (await this.#jobs.add(entry))))
      return;
    const id = key.includes(HTTP_PATH.key) ? HTTP_PATH.value.exec(value.toString())?.[1] : undefined;
    const onSkipped = (): void => void (this.sparedKeys += 1);
    if (id === undefined)
      return this.#batches.add(
        this.#sparesKeys ? { ...ifAbsent([key], [entry]), onSkipped } : changeOf(entry),
      );
    // A path is written twice. An expired placeholder is written now, unless the path exists. It hides the incomplete
    // stream from requests, but keeps the HTTP server's sweeper from deleting its records as garbage. `end` writes the
    // real value, and with `sparesKeys` does so only over the placeholder.
    const expired = { id, contentType: "", ttlSeconds: null, expiresAt: new Date(0), closed: false };
    const placeholder = Buffer.from(JSON.stringify(expired));
    const isStillPlaceholder = compare(key).value.equals(placeholder);
    this.#httpPaths.push(
      this.#sparesKeys ? { ...ifAbsent([], [entry], [isStillPlaceholder]), onSkipped } : changeOf(entry),
    );
    await this.#batches.add(ifAbsent([key], [{ ...entry, ttlMs: 0, value: placeholder }]));
  }

  /** Writes the keys that came before a stream, and begins that stream. */
  async beginStream(line: StreamLine): Promise<RecordImport> {
    await this.flush();
    if (queueOfTimeStream(line.name.toString("latin1")) === null)
      return StreamImport.begin(this.#client, line);
    // A queue's time stream only serves as a clock, and holds no data. So its import is dropped if the cluster has that
    // stream already, or a client creates it meanwhile.
    const exists = async (): Promise<boolean> => (await this.#client.stream(line.name).info()) !== null;
    let stream: StreamImport | null = null;
    const ignoreIfExists = async (error: unknown): Promise<null> => {
      stream = null;
      if (await exists()) return null;
      throw error;
    };
    if (!(await exists())) stream = await StreamImport.begin(this.#client, line).catch(ignoreIfExists);
    return {
      add: async (record) => void (await stream?.add(record).catch(ignoreIfExists)),
      flush: async () => void (await stream?.flush().catch(ignoreIfExists)),
      end: async () => void (await stream?.end().catch(ignoreIfExists)),
    };
  }

  /** Resolves when the keys are durable, except those that wait for a later part of the export. */
  flush(): Promise<void> {
    return this.#batches.flush();
  }

  /** Must be called when the whole export has been read, and its streams are durable. */
  async end(): Promise<void> {
    for (const path of this.#httpPaths) await this.#batches.add(path);
    await this.#items.end();
    await this.#jobs.end();
  }
}
