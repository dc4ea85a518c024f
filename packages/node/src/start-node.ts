import { join } from "node:path";
import { LogWriter } from "raft-ts";
import { remarksOnName } from "./settings/given-path.js";
import { demandMounted, markMounts, remarksOnMounts } from "./data-dir/mount-marker.js";
import { FIRST_GROUP } from "./group/open-group.js";
import { checkDataDirectory, createDirectory, opensAsWitness } from "./data-dir/identity.js";
import { segmentBytes } from "./settings/limits.js";
import { createLogger } from "./log-lines/logger.js";
import type { LogPlace } from "./log-lines/logger.js";
import { Timings } from "./base/timings.js";
import { Node } from "./node.js";
import { OpeningLines } from "./log-lines/opening-lines.js";
import { withDefaults } from "./settings/given-options.js";
import type { GivenNodeOptions } from "./settings/given-options.js";
import type { NodeOptions } from "./settings/options.js";
import type { NodeParts, RunningNode } from "./running-node.js";
import { tryAddresses } from "./net/try-addresses.js";
import { logWalEvent } from "./log-lines/wal-events.js";
import { demandWritable } from "./data-dir/writable-directory.js";

/**
 * Starts a node: locks its directory, recovers its log, listens, and takes part once its cluster has formed.
 * @throws errors with a `code` that `exitCodeOf` knows; nothing is left open then.
 */
export async function startNode(given: GivenNodeOptions, parts: NodeParts = {}): Promise<RunningNode> {
  const options = withDefaults(given);
  // First, since a mount point without its disk is often not the node's to write to.
  demandMounted(options.dataDir);
  demandWritable(options.dataDir);
  checkDataDirectory(options);
  await tryAddresses(options);
  createDirectory(options.dataDir);
  const timings = new Timings();
  let node: Node | null = null;
  const place = (): LogPlace => ({ group: FIRST_GROUP, term: node?.term ?? 0 });
  const logger = createLogger(options.logLevel, options.name, place, options);
  for (const remark of settleIn(options)) logger.warn(remark);
  const lines = new OpeningLines(logger);
  const log = await LogWriter.open({
    ...(parts.fileSystem === undefined ? {} : { fileSystem: parts.fileSystem }),
    dir: join(options.dataDir, "wal"),
    enableMemtable: !opensAsWitness(options),
    segmentBytes: segmentBytes(options),
    sealAfterMs: options.walSealAfterMs,
    memtableBytes: options.walMemtableBytes,
    onSynced: (tookMs) => timings.logSync.observe(tookMs),
    onProgress: (segments, segmentsTotal) => lines.log(segments, segmentsTotal),
    onEvent: (event) => {
      // Also when nobody waits for the batch that failed, as with the one that seals: the node must not go on (W1).
      if (event.kind === "poisoned") node?.fail(event.error);
      else logWalEvent(logger, event);
    },
  });
  try {
    node = new Node(options, parts, logger, log, timings);
  } catch (error) {
    await log.close();
    throw error;
  }
  try {
    await node.listen();
  } catch (error) {
    await node.close();
    throw error;
  }
  return node;
}

/** Marks the disks before anything is written to them, and returns what whoever runs the node should know of its directory. */
function settleIn({ dataDir, start }: NodeOptions): readonly string[] {
  const unmarked = markMounts(dataDir);
  // Without --init and --join an empty directory is refused anyway.
  return [...remarksOnName(dataDir), ...remarksOnMounts(dataDir), ...(start === "resume" ? [] : unmarked)];
}
