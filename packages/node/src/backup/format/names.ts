// The names of a backup's objects. A name has the form KIND/INDEX-FIRST-REVISION-TIME-BYTES-ID, so a listing yields all
// of an object's metadata without reading it. The encryption authenticates the name.
import { randomBytes } from "node:crypto";

/** A point in the cluster's history: the cluster had applied `index` by `timeMs`, on the cluster's clock. */
export interface Mark {
  readonly index: number;
  /** The revision at `index`, or 0 if it was not recorded. */
  readonly revision: number;
  readonly timeMs: number;
}

/** A snapshot at `index`, or the log entries from `first` to `index`. */
export interface Stored extends Mark {
  /** The path below the cluster's folder. */
  readonly name: string;
  readonly first: number;
  readonly bytes: number;
  /** Keeps two writers from choosing one name, and ties a snapshot to its parts. */
  readonly id: string;
}

export type Kind = "log" | "snapshots";

export const CLUSTER_FOLDER = /^[\da-f]{32}$/;
const NAME = /^(\d{16})-(\d{1,16})-(\d{1,16})-(\d{1,16})-(\d{1,16})-([\da-f]{8})$/;

/** The fixed width makes names sort by their index. */
export function sortable(index: number): string {
  return String(index).padStart(16, "0");
}

export function newId(): string {
  return randomBytes(4).toString("hex");
}

export function named(kind: Kind, facts: Omit<Stored, "name">): Stored {
  const { bytes, first, id, index, revision, timeMs } = facts;
  return { ...facts, name: `${kind}/${[sortable(index), first, revision, timeMs, bytes, id].join("-")}` };
}

/** Returns null if the name is not that of a backup object. */
export function parseName(kind: Kind, name: string): Stored | null {
  const [, ...fields] = NAME.exec(name) ?? [];
  const id = fields.pop();
  if (id === undefined) return null;
  const [index = 0, first = 0, revision = 0, timeMs = 0, bytes = 0] = fields.map(Number);
  return { name: `${kind}/${name}`, index, first, revision, timeMs, bytes, id };
}

/** An empty object of this name says that its cluster has taken the location over from one that ended at `index` (B15). */
export function followsName(clusterId: string, index: number): string {
  return `follows/${clusterId}-${index}`;
}

/** The parts of a snapshot are numbered from 1. */
export function partName({ id, index }: Pick<Stored, "id" | "index">, number: number): string {
  return `parts/${sortable(index)}-${id}-${number}`;
}

/** Returns the index of the snapshot that a part belongs to, or null if the name is not a part's. */
export function indexOfPart(name: string): number | null {
  const digits = /^parts\/(\d{16})-[\da-f]{8}-\d+$/.exec(name)?.[1];
  return digits === undefined ? null : Number(digits);
}

/** Returns the index in any object's name. */
export function indexOf(name: string): number {
  return Number.parseInt(name.slice(name.indexOf("/") + 1), 10);
}
