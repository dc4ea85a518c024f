// Goes through the keys of an ordered queue, for its counts and lists. It reads small folders whole, and jumps over the rest of a large one.
import type { KeyValue } from "../../model/key-value.js";
import type { GetOptions } from "../../options/options.js";
import { pages, prefixed } from "../context.js";
import type { QueueReader } from "../context.js";
import { endOf } from "../keys.js";
import { Folder, readCounters } from "./items.js";

/** A page has this many entries for each folder that the last one reached, so it stays small among large folders. */
const PAGE = { perFolder: 128, max: 8_192 };

export interface Backlog {
  readonly key: string;
  readonly items: number;
  /** The first two items, without their values. */
  readonly front: readonly (KeyValue<string> | undefined)[];
}

/** Yields the keys that have items, page by page, beginning behind the key `after`. */
export async function* backlogs(reader: QueueReader, options: GetOptions, after?: string) {
  const { client, layout } = reader;
  const behind = (key: string): string => endOf(new Folder(layout, key).prefix);
  const range = { ...prefixed(layout.folders), ...(after !== undefined && { start: behind(after) }) };
  // The counters of a folder that a page has cut are read while the walk goes on.
  const found: Promise<Backlog[]>[] = [];
  for (let limit = PAGE.perFolder; ;) {
    const { entries, more, revision } = await client.getRange(range, { ...options, limit, keysOnly: true });
    const page: Backlog[] = [];
    let [folder, items]: [string, { number: number; kv: KeyValue<string> }[]] = ["", []];
    for (const kv of entries) {
      const nameAt = kv.key.lastIndexOf("/") + 1;
      if (nameAt !== folder.length || !kv.key.startsWith(folder))
        [folder, items] = [kv.key.slice(0, nameAt), []];
      const name = kv.key.slice(nameAt);
      if (Number(name) > 0) items.push({ number: Number(name), kv });
      // The tail is a folder's last entry.
      const key = name === "tail" && items.length > 0 ? keyOf(reader, folder) : null;
      if (key === null) continue;
      const [first, second] = items.sort((a, b) => a.number - b.number);
      page.push({ key, items: items.length, front: [first?.kv, second?.kv] });
    }
    const last = entries.at(-1)?.key ?? "";
    const cutKey = more && !last.endsWith("/tail") ? keyOf(reader, folder) : null;
    found.push(Promise.resolve(page));
    if (cutKey !== null) found.push(readBacklog(reader, cutKey, { ...options, revision }));
    found.at(-1)?.catch(() => {});
    if (!more || page.length > 0 || found.length > PAGE.perFolder)
      yield (await Promise.all(found.splice(0))).flat();
    if (!more) return;
    range.start = cutKey === null ? `${last}\0` : behind(cutKey);
    limit = Math.min(PAGE.perFolder * (page.length + 1), PAGE.max);
  }
}

/** Returns null for a prefix that is not a key's folder, which another program may have written. */
function keyOf({ layout }: QueueReader, prefix: string): string | null {
  try {
    const key = decodeURIComponent(prefix.slice(layout.folders.length, -1));
    return key !== "" && new Folder(layout, key).prefix === prefix ? key : null;
  } catch {
    return null;
  }
}

async function readBacklog(reader: QueueReader, key: string, atRevision: GetOptions): Promise<Backlog[]> {
  const folder = new Folder(reader.layout, key);
  const { first, items } = await readCounters(reader, folder, atRevision);
  const reads = [first, first + 1].map((number) => reader.client.get(folder.item(number), atRevision));
  const front = (await Promise.all(reads)).map((kv) => kv ?? undefined);
  return items === 0 ? [] : [{ key, items, front }];
}

/**
 * Yields each backlog with the name of its job's entry. That is empty for a dead key, and undefined for a "stopped" one,
 * which has no job: 0.13.0 left such keys when it removed their jobs, and so does an interrupted import.
 */
export async function* backlogsWithJobs(reader: QueueReader, atRevision: GetOptions, after?: string) {
  const { client, layout } = reader;
  let names: Map<string, string> | null = null;
  for await (const page of backlogs(reader, atRevision, after)) {
    if (names === null && page.length > 0) {
      names = new Map();
      for await (const { entries } of pages(client, prefixed(layout.job), { ...atRevision, limit: PAGE.max }))
        for (const kv of entries) names.set(kv.key.slice(layout.job.length), kv.text());
    }
    yield page.map((backlog) => ({ ...backlog, name: names?.get(backlog.key) }));
  }
}
