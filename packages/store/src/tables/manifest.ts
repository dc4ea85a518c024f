import { join } from "node:path";
import { crc32 } from "node:zlib";
import { StoreCorruptError } from "../bytes/errors.js";
import type { FileSystem } from "../disk/file-system.js";
import { hex } from "./table-format.js";
import type { TableSize } from "./table-writer.js";

const MANIFEST_FORMAT = 1;
const HEAD = /^raftkv-tables (\d+) crc32=([0-9a-f]{8}) bytes=(\d+)$/;
const HEAD_BYTES_MAX = 128;
const NEWLINE = 0x0a;
const TABLE_NAME = /^\d+\.table$/;

/** The list of live tables, oldest first. */
export interface Manifest {
  /** The next unused table number. */
  readonly next: number;
  /** An upper bound on the records' revisions, or null if it is unknown. See `SortedTables.revision`. */
  readonly revision: number | null;
  readonly tables: readonly (TableSize & { readonly number: number })[];
}

export function tablePath(location: string, number: number): string {
  return join(location, `${number}.table`);
}

export function isTableName(name: string): boolean {
  return TABLE_NAME.test(name);
}

/** Reads the manifest, or returns null if there is none. @throws {StoreCorruptError} it is corrupt. */
export async function readManifest(fileSystem: FileSystem, location: string): Promise<Manifest | null> {
  const path = manifestPath(location);
  const bytes = await fileSystem.readFile(path);
  return bytes === null ? null : decodeManifest(bytes, path);
}

/** Replaces the manifest atomically and durably. The tables that it lists must already be durable. */
export async function writeManifest(
  fileSystem: FileSystem,
  location: string,
  manifest: Manifest,
): Promise<void> {
  const temporary = `${manifestPath(location)}.tmp`;
  await fileSystem.writeFile(temporary, encodeManifest(manifest));
  await fileSystem.rename(temporary, manifestPath(location));
  await fileSystem.syncDirectory(location);
}

export function encodeManifest(manifest: Manifest): Buffer {
  const body = Buffer.from(`${JSON.stringify(manifest)}\n`, "latin1");
  const head = `raftkv-tables ${MANIFEST_FORMAT} crc32=${hex(crc32(body))} bytes=${body.length}\n`;
  return Buffer.concat([Buffer.from(head, "latin1"), body]);
}

function manifestPath(location: string): string {
  return join(location, "manifest");
}

function decodeManifest(bytes: Buffer, path: string): Manifest {
  const headEnd = bytes.subarray(0, HEAD_BYTES_MAX).indexOf(NEWLINE);
  const head = HEAD.exec(bytes.toString("latin1", 0, Math.max(0, headEnd)));
  if (head === null) throw new StoreCorruptError(path, "the head of a manifest", "another first line");
  const [, format = "", crc = "", length = ""] = head;
  // An unknown format means corruption. A store from a newer release is rejected earlier, by its checkpoint.
  if (Number(format) !== MANIFEST_FORMAT)
    throw new StoreCorruptError(path, `format ${MANIFEST_FORMAT}`, format);
  const body = bytes.subarray(headEnd + 1);
  if (body.length !== Number(length))
    throw new StoreCorruptError(path, `${length} bytes`, String(body.length));
  const found = hex(crc32(body));
  if (found !== crc) throw new StoreCorruptError(path, `the checksum ${crc}`, found);
  // Earlier releases did not write `revision`.
  const manifest: unknown = { revision: null, ...(JSON.parse(body.toString("latin1")) as object) };
  if (!isManifest(manifest))
    throw new StoreCorruptError(path, "the fields of a manifest", "missing or invalid fields");
  return manifest;
}

function isManifest(value: unknown): value is Manifest {
  if (typeof value !== "object" || value === null) return false;
  const { next, revision, tables } = value as Partial<Record<keyof Manifest, unknown>>;
  if (!isCount(next) || !Array.isArray(tables) || (revision !== null && !isCount(revision))) return false;
  const numbers = new Set<number>();
  for (const table of tables as Partial<Manifest["tables"][number]>[]) {
    const { number, bytes, entries, removals = 0 } = table;
    if (!isCount(number) || !isCount(bytes) || !isCount(entries) || !isCount(removals)) return false;
    if (number >= next) return false;
    numbers.add(number);
  }
  return numbers.size === tables.length;
}

export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
