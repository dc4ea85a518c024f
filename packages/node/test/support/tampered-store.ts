// Fakes a replica that has silently diverged, by editing its tables beneath the store.
import { readdirSync } from "node:fs";
import { join } from "node:path";

interface Tables {
  getSync(key: Buffer): Buffer | undefined;
  batch(): {
    put(key: Buffer, value: Buffer): void;
    write(options: { readonly sync: true }): Promise<void>;
  };
  close(): Promise<void>;
}

interface TablesModule {
  readonly SortedTables: {
    open(location: string, options: object, fileSystem: unknown): Promise<Tables>;
  };
}

/** Imports a module that the store package does not export. */
function storeModule<Module>(path: string): Promise<Module> {
  return import(new URL(`../../../store/dist/${path}`, import.meta.url).href) as Promise<Module>;
}

/** Changes the last byte of a short value in a stopped node's store, in a way that no checksum detects. */
export async function tamperWithValue(dataDir: string, key: string): Promise<void> {
  const { SortedTables } = await storeModule<TablesModule>("tables/sorted-tables.js");
  const { nodeFileSystem } = await storeModule<{ readonly nodeFileSystem: unknown }>("disk/file-system.js");
  const group = join(dataDir, "groups", "1");
  const store = readdirSync(group).find((name) => name.startsWith("store-")) ?? "";
  const options = { create: false, writeBufferBytes: 1_000_000 };
  const tables = await SortedTables.open(join(group, store, "tables"), options, nodeFileSystem);
  const latest = Buffer.from(`L${key}`);
  const record = tables.getSync(latest) ?? Buffer.alloc(0);
  record[record.length - 1] = (record.at(-1) ?? 0) ^ 1;
  const batch = tables.batch();
  batch.put(latest, record);
  await batch.write({ sync: true });
  await tables.close();
}
