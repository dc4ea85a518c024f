// Judges how far a release has come, from what the copies say of themselves (C27).
import type { Client } from "@raftkv/client";
import { willPass } from "@raftkv/client/internal";
import { pause } from "../follow.js";
import { readSettings, settingsIn } from "../settings.js";
import type { Settings } from "../settings.js";
import { COPIES, LOCK_ENTRY, markKey } from "./keys.js";
import { reportIn } from "./presence.js";
import type { Report } from "./presence.js";

const LOOK_EVERY_MS = 500;
/** A wait ends when no copy has been at work for this long, which is three times a registration's time to live. */
const STANDSTILL_MS = 30_000;
/** Settings that kill the wrapper too make a supervisor start one copy after another, which is no progress. */
const VANISHED_MAX = 3;

export interface Copy extends Report {
  readonly name: string;
  readonly isNewest: boolean;
  readonly began: number;
  readonly reportedAt: number;
}

export interface Rollout {
  readonly settings: Settings;
  readonly copies: readonly Copy[];
  /** The copy that has failed with the newest settings. */
  readonly failed: Copy | null;
  /** This says why the release is not through, and is null if it is. */
  readonly lack: string | null;
  /** This text changes with every step of the release, and is null while a copy is at work. */
  readonly progress: string | null;
}

export interface Watched {
  readonly prefix: string;
  readonly lock: string;
  /** The least number of copies. Null stands for those of the first look. */
  readonly copies: number | null;
}

const living = (copies: readonly Copy[]): Copy[] => copies.filter(({ state }) => state !== "exited");

/** An exit no longer counts once every copy has the release, and a new copy has begun for it and for each later exit. */
function failedAmong(copies: readonly Copy[]): Copy | null {
  const live = living(copies);
  const newest = copies.filter(({ isNewest }) => isNewest);
  const exited = newest.filter(({ state }) => state === "exited");
  const isReplaced = ({ reportedAt }: Copy): boolean =>
    live.every(({ isNewest }) => isNewest) &&
    live.filter(({ began }) => began >= reportedAt).length >=
      exited.filter((one) => one.reportedAt >= reportedAt).length;
  return newest.find(({ state }) => state === "failed") ?? exited.find((one) => !isReplaced(one)) ?? null;
}

/** Reads the copies, the turn and the settings at one revision. */
export async function lookAt(client: Client, { copies: least, lock, prefix }: Watched): Promise<Rollout> {
  const { entries, revision } = await client.getRange({ prefix: `${lock}/` });
  const settings = await readSettings(client, prefix, { revision });
  // A copy with serializable reads takes the keys with a time to live for settings.
  const digests = [settings.digest, settingsIn(settings.stored, prefix, ["setting", "ttl"]).digest];
  const registered = entries.filter(({ key }) => key.startsWith(lock + COPIES));
  const copies = registered.flatMap((kv) => {
    const report = reportIn(kv.text());
    const name = kv.key.slice((lock + COPIES).length);
    const seen = { name, began: report?.began ?? kv.createRevision, reportedAt: kv.modRevision };
    return report?.prefix === prefix
      ? [{ ...report, ...seen, isNewest: digests.includes(report.digest) }]
      : [];
  });
  const live = living(copies);
  const mark = entries.find(({ key }) => key === markKey(lock));
  const marker = reportIn(registered.find(({ key }) => key === lock + COPIES + mark?.text())?.text() ?? "");
  const line = entries.filter(({ key }) => key.length === lock.length + 15 && LOCK_ENTRY.test(key));
  const behind = live.filter(({ isNewest, state }) => !isNewest || state !== "up").length;
  const lacks: [boolean, string][] = [
    [live.length === 0, `no copy of ${prefix} is registered under the lock ${lock}: check both names`],
    [live.length < (least ?? 0), `only ${live.length} of ${least} copies can be seen`],
    [
      mark !== undefined && marker === null,
      `the turn is with ${mark?.text()}, a copy that was stopped, killed or cut off, and may have failed; undo the release, or start that copy again`,
    ],
    [marker?.state === "failed", `the turn is with ${mark?.text()}, which has failed with ${marker?.prefix}`],
    [behind > 0, `${live.length - behind} of ${live.length} copies are up with it`],
    [mark !== undefined || line.length > 0, "a copy still has the turn, or waits for it"],
  ];
  const isAtWork =
    marker?.state === "up" || marker?.state === "starting" || live.some(({ state }) => state === "starting");
  return {
    settings,
    copies,
    failed: failedAmong(copies),
    lack: lacks.find(([isSo]) => isSo)?.[1] ?? null,
    progress: isAtWork
      ? null
      : JSON.stringify([
          digests[0],
          live.map(({ digest, name, state }) => name + digest + state),
          line[0]?.key,
          mark?.createRevision,
        ]),
  };
}

/** Looks until the release is through, has failed or stands still. It waits out outages, and tells of each look. */
export async function awaitRollout(
  client: Client,
  watched: Watched,
  onLook: (look: Rollout | Error) => void,
): Promise<Rollout> {
  let { copies } = watched;
  let last: { progress: string | null; sinceMs: number } | null = null;
  const starters = new Set<string>();
  for (; ; await pause(LOOK_EVERY_MS)) {
    const look = await lookAt(client, { ...watched, copies }).catch((error: unknown) => {
      if (willPass(error, "stale")) return error;
      throw error;
    });
    onLook(look);
    const progress = look instanceof Error ? null : look.progress;
    if (last === null || progress === null || progress !== last.progress)
      last = { progress, sinceMs: performance.now() };
    if (look instanceof Error) continue;
    if (look.lack === null || look.failed !== null || performance.now() - last.sinceMs > STANDSTILL_MS)
      return look;
    for (const { isNewest, name, state } of look.copies)
      starters[isNewest && state === "starting" ? "add" : "delete"](name);
    const vanished = [...starters].filter((name) => !look.copies.some((copy) => copy.name === name));
    if (vanished.length >= VANISHED_MAX)
      return { ...look, lack: `${vanished.join(", ")} have vanished while they started` };
    copies ??= living(look.copies).length;
  }
}

/** Returns the revision that has made the settings what they are, or null if the history no longer tells. */
export async function revisionOf(client: Client, prefix: string, settings: Settings): Promise<number | null> {
  const isAsNow = async (revision: number): Promise<boolean> =>
    (await readSettings(client, prefix, { revision })).digest === settings.digest;
  const find = async (): Promise<number | null> => {
    // The keys show no release that only deletes, and a write of an unchanged value hides one.
    const { entries } = await client.history({ prefix }, { toRevision: settings.revision, fold: true });
    const changes = entries.filter(({ deletes, revision }) => deletes > 0 || revision <= settings.writtenAt);
    for (const revision of [...changes.map((one) => one.revision), settings.writtenAt])
      if (revision > 1 && !(await isAsNow(revision - 1))) return (await isAsNow(revision)) ? revision : null;
    return null;
  };
  return find().catch(() => null);
}

/**
 * Returns the revision to which a failed release should go back, which has settings with which a copy was up. `isUndo`
 * tells whether undoing `revision` gets there. Returns null if none is known, or if the fleet has taken the release.
 */
export async function wayBack(client: Client, prefix: string, look: Rollout, revision: number | null) {
  const { copies, failed, settings } = look;
  // A copy proves nothing about a setting that it overrides, unless the failed copy overrides it too.
  const alike = copies.filter(({ overridden = [] }) =>
    overridden.every((name) => failed?.overridden?.includes(name)),
  );
  const up = alike.filter(({ state, wasUp }) => state === "up" || wasUp === true);
  const outdated = living(up).filter(({ isNewest }) => !isNewest);
  if (failed === null || (outdated.length === 0 && up.some(({ isNewest }) => isNewest))) return null;
  const digests =
    outdated.length > 0 ? outdated.map(({ digest }) => digest) : [failed.lastUp ?? failed.digest];
  const good = digests.includes(failed.digest) ? null : await lastRevisionWith(client, prefix, digests);
  return good === null ? null : { good, isUndo: good + 1 === revision && settings.writtenAt <= revision };
}

/** Returns the last revision with the settings of one of these digests, or null if the recent history has none. */
export async function lastRevisionWith(
  client: Client,
  prefix: string,
  digests: readonly string[],
  after = 0,
): Promise<number | null> {
  const find = async (): Promise<number | null> => {
    for (const { revision } of (await client.history({ prefix }, { fold: true })).entries)
      if (
        revision > after &&
        digests.includes((await readSettings(client, prefix, { revision: revision - 1 })).digest)
      )
        return revision - 1;
    return null;
  };
  return find().catch(() => null);
}
