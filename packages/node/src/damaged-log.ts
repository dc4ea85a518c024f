// With --auto, a node whose log is damaged starts again as an empty node, which the leader then replaces (R32).
import { join } from "node:path";
import { simulator } from "@raftkv/base";
import { LOG_FORMAT } from "@raftkv/fsm";
import { nodeFileSystem } from "raft-ts";
import { isLogDamage } from "./base/errors.js";
import { createDirectory, openRecordOf } from "./data-dir/identity.js";
import { beginMoveAside, finishMoveAside, isMovingAside } from "./data-dir/move-aside.js";
import type { NodeRecord } from "./data-dir/records/node-record.js";
import { readQuarantine } from "./data-dir/records/quarantine.js";
import { FIRST_GROUP } from "./group/open-group.js";
import { createLogger } from "./log-lines/logger.js";
import { identityOf } from "./peer/formation/member-lists.js";
import { othersHaveMajority } from "./peer/roll-call.js";
import type { NodeParts } from "./running-node.js";
import type { NodeOptions } from "./settings/node-options.js";

/** Returns the node's record if `error` is damage to its log from which it can recover, otherwise null. */
function recoverableRecord(options: NodeOptions, error: unknown): NodeRecord | null {
  if (options.auto !== true || !isLogDamage(error)) return null;
  try {
    // A replica that differs from the others is kept as evidence.
    if (readQuarantine(options.dataDir) !== null) return null;
    const record = openRecordOf(options.dataDir);
    // In a cluster of one or two members, the others can never be a majority.
    return record.clusterId !== null && record.members.length > 2 ? record : null;
  } catch {
    // Without node.json, the node cannot tell which cluster to ask.
    return null;
  }
}

/** Marks damage to the log as temporary, which gives the exit code 69, if a later start can recover from it. */
export function markIfRecoverable(options: NodeOptions, error: unknown): void {
  if (recoverableRecord(options, error) !== null) Object.assign(error as Error, { mayPass: true });
}

/**
 * Moves the server's files aside, if a majority of the members is running without it.
 * @throws `error` if the files stay. It is marked as temporary if a later start may find that majority.
 */
export async function retireDamagedServer(
  options: NodeOptions,
  parts: NodeParts,
  error: unknown,
): Promise<void> {
  const record = recoverableRecord(options, error);
  if (record === null) throw error;
  const damage = error as Error;
  const logger = createLogger(
    options.logLevel,
    options.name,
    () => ({ group: FIRST_GROUP, term: 0 }),
    options,
  );
  const identity = identityOf(record, options, parts.logFormat ?? LOG_FORMAT);
  if (!(await othersHaveMajority(options, identity))) {
    simulator?.mark("a damaged log stays, because too few other members run");
    damage.message +=
      "; the node moves its data aside once a majority of the voters runs without it: start them, and then this node. " +
      "If their data is lost too, run `raftkv recover` on a survivor, or restore a backup";
    throw Object.assign(damage, { mayPass: true });
  }
  await whileLocked(options, parts, () => {
    // Another process may have taken the lock while this one was asking the other members, and moved the files already.
    if (openRecordOf(options.dataDir).serverId !== record.serverId) return;
    beginMoveAside(options.dataDir);
    simulator?.mark("a damaged log is moved aside");
    const aside = finishMoveAside(options);
    logger.error(
      { error: damage.message, aside },
      `the log is damaged, so the data was moved to ${aside}: ${damage.message}`,
    );
  });
}

/** Finishes moving a damaged server aside, if a crash has interrupted that. */
export async function finishRetiring(options: NodeOptions, parts: NodeParts): Promise<void> {
  if (!isMovingAside(options.dataDir)) return;
  await whileLocked(options, parts, () => {
    if (isMovingAside(options.dataDir)) finishMoveAside(options);
  });
}

async function whileLocked({ dataDir }: NodeOptions, parts: NodeParts, act: () => void): Promise<void> {
  const directory = join(dataDir, "wal");
  createDirectory(directory);
  const lock = await (parts.fileSystem ?? nodeFileSystem).lock(directory);
  try {
    act();
  } finally {
    await lock.release();
  }
}
