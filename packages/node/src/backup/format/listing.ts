// Lists one cluster's objects in a backup location. Only names and sizes are used, so no encryption key is needed.
import { namesIn } from "../location/location.js";
import type { Listing, Location } from "../location/location.js";
import { CLUSTER_FOLDER, parseName, partName, sortable } from "./names.js";
import type { Kind, Stored } from "./names.js";
import { SEAL_BYTES } from "./seal.js";

export interface Place {
  readonly location: Location;
  readonly clusterId: string;
}

export async function clustersIn(location: Location): Promise<string[]> {
  return (await namesIn(location, "")).filter((name) => CLUSTER_FOLDER.test(name));
}

/** Visits objects in any order. `isCut` means that a log object has another size than its name says (B13). */
export async function visitStored(
  { clusterId, location }: Place,
  kind: Kind,
  listing: Listing,
  visit: (object: Stored, isCut: boolean) => void,
): Promise<void> {
  for await (const page of location.pages(`${clusterId}/${kind}`, listing))
    for (const { bytes, name } of page) {
      const object = parseName(kind, name);
      if (object !== null) visit(object, bytes !== null && bytes !== object.bytes + SEAL_BYTES);
    }
}

/** Lists one kind of objects from an index on, ordered by their last index. */
export async function listStored(place: Place, kind: Kind, fromIndex = 0): Promise<Stored[]> {
  const objects: Stored[] = [];
  await visitStored(place, kind, { after: sortable(fromIndex) }, (object) => objects.push(object));
  objects.sort((a, b) => a.index - b.index || (a.name < b.name ? -1 : 1));
  // A listing may return an object twice.
  return objects.filter(
    ({ id, index }, at) => id !== objects[at - 1]?.id || index !== objects[at - 1]?.index,
  );
}

/**
 * Returns the names of the snapshots whose parts do not add up to their size (B13). A snapshot's data is stored in
 * parts named `parts/STEM-NUMBER`, numbered from 1. Encryption adds `SEAL_BYTES` to each. A snapshot with a part of
 * unknown size cannot be judged, and passes.
 */
export async function lackingParts(
  { clusterId, location }: Place,
  snapshots: readonly Stored[],
): Promise<string[]> {
  // The sizes of each snapshot's parts by part number, keyed by the name of its first part. Null is an unknown size.
  const sizes = new Map<string, (number | null)[]>(snapshots.map((snapshot) => [partName(snapshot, 1), []]));
  const listing = { after: sortable(snapshots[0]?.index ?? 0), withSizes: true };
  for await (const page of location.pages(`${clusterId}/parts`, listing))
    for (const { bytes, name } of page) {
      const [, stem, number] = /^(.*)-(\d{1,7})$/.exec(name) ?? [];
      const parts = sizes.get(`parts/${stem}-1`);
      if (parts !== undefined) parts[Number(number)] = bytes;
    }
  return snapshots.flatMap((snapshot) => {
    const parts = sizes.get(partName(snapshot, 1)) ?? [];
    const sum = parts.reduce<number>((total, bytes) => total + (bytes ?? 0) - SEAL_BYTES, 0);
    return sum === snapshot.bytes || parts.includes(null) ? [] : snapshot.name;
  });
}
