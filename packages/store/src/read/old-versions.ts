import { firstOfPack } from "../disk/change-packs.js";
import type { Database } from "../disk/database.js";
import type { LatestVersions } from "../memory/latest-versions.js";
import { changesIn, revisionOfChange, userKeyOf } from "../record/record-keys.js";
import { isDeletion } from "../record/version.js";

const SAMPLES = 32;
const CHANGES_PER_SAMPLE = 64;
const BYTES_PER_SAMPLE = 64 * 1024;

interface Source {
  readonly database: Database;
  readonly latest: LatestVersions;
}

/**
 * Estimates which fraction of the changes on disk, by size, are deletions and versions that have been replaced.
 *
 * The samples are evenly spaced in bytes and not in revisions, so that a few large values outweigh many small ones.
 * LevelDB's index locates each sample, so the data that is read does not grow with the store.
 */
export async function oldVersionsShare(source: Source, revision: number): Promise<number> {
  const bytesUpTo = (last: number): Promise<number> => {
    const { gte, lt } = changesIn(0, last + 1);
    return source.database.approximateSize(gte, lt);
  };
  const total = await bytesUpTo(revision);
  let [found, sum, low] = [0, 0, 0];
  for (let sample = 0; sample < SAMPLES && total > 0; sample++) {
    const offset = (total * (sample + 0.5)) / SAMPLES;
    for (let high = revision; low < high;) {
      const middle = low + Math.floor((high - low) / 2);
      if ((await bytesUpTo(middle)) > offset) high = middle;
      else low = middle + 1;
    }
    const share = await shareAt(source, low, revision);
    if (share === null) break;
    found += 1;
    sum += share;
  }
  return found === 0 ? 0 : sum / found;
}

/** Samples the first pack of changes in the revisions [from, last]. Returns null if those revisions have no changes. */
async function shareAt({ database, latest }: Source, from: number, last: number): Promise<number | null> {
  const range = { ...changesIn(from, last + 1), reverse: false, highWaterMarkBytes: BYTES_PER_SAMPLE };
  const iterator = database.iterator(range);
  const changes = await iterator.nextv(CHANGES_PER_SAMPLE).finally(() => iterator.close());
  let pack: number | null = null;
  let [bytes, oldBytes] = [0, 0];
  for (const [recordKey, record] of changes) {
    const revision = revisionOfChange(recordKey);
    pack ??= firstOfPack(revision);
    if (firstOfPack(revision) !== pack) break;
    const newest = latest.get(userKeyOf(recordKey));
    const size = recordKey.length + record.length;
    bytes += size;
    if (newest?.modRevision !== revision || isDeletion(newest)) oldBytes += size;
  }
  return pack === null ? null : oldBytes / bytes;
}
