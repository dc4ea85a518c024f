import { existsSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { httpGet, until } from "@raftkv/kit";
import type { Random } from "@raftkv/kit";
import { flipBit } from "@raftkv/kit/harness/structures";
import type { Structure } from "@raftkv/kit/harness/structures";
import { follower, leaderOrAny, untilOver } from "./nemesis.js";
import type { Fault, Nemesis, Scene } from "./nemesis.js";

const DAMAGED_EXIT = 76;
/** The header size of a log segment (docs/internals/wal-format.md). */
const HEADER_BYTES = 512;
const BATCH_HEADER_BYTES = 48;
const OF_STORES: readonly Structure[] = [
  "checkpoint",
  "manifest",
  "sorted tables",
  "LevelDB data blocks",
  "LevelDB manifest",
];
const HEALING = { limitMs: 180_000, everyMs: 200 };

interface Damage {
  readonly file: string;
  readonly offset: number;
  /** The original byte. */
  readonly byte: number;
}

/**
 * Flips a bit in a stopped follower's log. The node must refuse to start rather than vote with a partial log (W3). The
 * bit is then restored, as if it had been a transient read error. Half of the time the bit is flipped permanently in a
 * node's store instead, and the node must heal by itself (S12).
 */
export const corrupt: Nemesis = {
  name: "corrupt",
  groups: ["processes"],
  about:
    "a flipped bit in a node that is down: with a damaged log it must refuse to start, a damaged store must heal",
  lastsMs: [2_000, 6_000],
  async strike(scene) {
    if (scene.random.chance(0.5)) return damageStore(scene);
    const name = await follower(scene);
    const { damage, label } = await damaged(scene, name);
    if (damage !== null) set(damage);
    return {
      label,
      end() {
        scene.cluster.start(name);
        return damage !== null;
      },
    };
  },
};

/** Damages a follower's log permanently, then replaces the member with one that has an empty directory. */
export const replace: Nemesis = {
  name: "replace",
  groups: ["processes", "members"],
  about:
    "a follower whose log is damaged is removed, and another one put in its place with an empty directory",
  lastsMs: [3_000, 10_000],
  async strike(scene) {
    const name = await follower(scene);
    const { label } = await damaged(scene, name);
    const done = scene.cluster.changes.replace(name);
    return { label: `${label}, and replaced it`, end: () => untilOver(done, scene) };
  },
};

/** The fault lasts until the store has healed, so that a later fault cannot damage the last intact store. */
async function damageStore(scene: Scene): Promise<Fault> {
  const { cluster, random } = scene;
  const structure = random.pick(OF_STORES);
  const name = await leaderOrAny(scene);
  await cluster.kill([name]);
  const place = await flipBit(cluster.processes.dataDir(name), structure, random).catch(() => null);
  cluster.start(name);
  const isWhole = async (): Promise<true | null> => {
    if (cluster.broken.aborted || scene.over.aborted || !cluster.staying.includes(name)) return true;
    // Hashing reads all the latest versions. LevelDB's tables were already verified by the restart after the kill.
    const { body } = await httpGet(cluster.processes.endpoint(name), "/v1/status?hash=true");
    return (JSON.parse(body) as { readonly hash: string | null }).hash === null ? null : true;
  };
  const healed = until(`${name} is whole again`, isWhole, HEALING).then(
    () => undefined,
    (error: unknown) => cluster.find(`${place}: ${String(error)}`),
  );
  return {
    label:
      place === null
        ? `killed ${name}, which has no ${structure}`
        : `damaged the store of ${name}, at ${place}`,
    end: async () => (await untilOver(healed, scene)) && place !== null,
  };
}

/** Kills the node, damages its log, and checks that it refuses to start. */
async function damaged({ cluster, random }: Scene, name: string) {
  await cluster.kill([name]);
  const damage = damageLog(join(cluster.processes.dataDir(name), "wal"), random);
  if (damage === null) return { damage, label: `killed ${name}, whose log is too short to be damaged` };
  const label = `damaged the log of ${name}, at byte ${damage.offset} of ${damage.file}`;
  const ended = await cluster.endOf(name);
  if (ended?.code !== DAMAGED_EXIT)
    cluster.find(
      `${label}: ${name} ${ended === null ? "serves" : `ended with ${ended.code ?? ended.signal}: ${ended.stderr.trim()}`}, and should have refused with ${DAMAGED_EXIT}`,
    );
  return { damage, label };
}

/** Skips the newest segment in use, where damage cannot be distinguished from a torn tail (W3). */
function damageLog(directory: string, random: Random): Damage | null {
  if (!existsSync(directory)) return null;
  const segments = readdirSync(directory)
    .filter((name) => name.endsWith(".wal"))
    .sort()
    // Skip the empty segment that is preallocated for later use.
    .filter((name) => endOfBatches(readFileSync(join(directory, name))) > HEADER_BYTES)
    .slice(0, -1);
  if (segments.length === 0) return null;
  const file = join(directory, random.pick(segments));
  const bytes = readFileSync(file);
  const written = bytes
    .subarray(0, endOfBatches(bytes))
    .reduce((last, byte, at) => (byte === 0 ? last : at), 0);
  // Skip any zero padding between records.
  let offset = random.below(written + 1);
  while (bytes[offset] === 0) offset += 1;
  const damage = { file, offset, byte: bytes[offset] as number };
  set({ ...damage, byte: damage.byte ^ (1 << random.below(8)) });
  return damage;
}

/** Returns the end of the last batch. A recycled segment has stale bytes after it, which are never read (W13). */
function endOfBatches(segment: Buffer): number {
  let at = HEADER_BYTES;
  while (at + BATCH_HEADER_BYTES <= segment.length && segment.toString("latin1", at, at + 4) === "RWAB")
    at += Math.max(BATCH_HEADER_BYTES, segment.readUInt32LE(at + 8));
  return at;
}

function set({ byte, file, offset }: Damage): void {
  const bytes = readFileSync(file);
  bytes[offset] = byte;
  writeFileSync(file, bytes);
}
