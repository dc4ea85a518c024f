import { join } from "node:path";
import { LogWriter } from "raft-ts";
import { loadAddon } from "raft-ts/internal/crc";
import { demandMounted, markMounts } from "./data-dir/disks/mount-marker.js";
import { withDrill } from "./data-dir/drill.js";
import { unrecordedDrillPort } from "./recovery/drill-port.js";
import { FIRST_GROUP } from "./group/open-group.js";
import { checkDataDirectory, createDirectory, opensAsWitness } from "./data-dir/identity.js";
import { requireNoUnfinishedRestore, requireRestorable, warningsAboutRestored } from "./data-dir/restored.js";
import { segmentBytes } from "./settings/limits/limits.js";
import { ignoredVariables } from "./settings/ignored-variables.js";
import { createLogger } from "./log-lines/logger.js";
import type { LogContext } from "./log-lines/logger.js";
import { Timings } from "./base/timings.js";
import { checkPlatform } from "./base/platform.js";
import { isLogDamage } from "./base/errors.js";
import { finishRetiring, markIfRecoverable, retireDamagedServer } from "./damaged-log.js";
import { Node } from "./node.js";
import { OpeningLines } from "./log-lines/opening-lines.js";
import { withDefaults } from "./settings/given-options.js";
import type { StartOptions } from "./settings/given-options.js";
import type { NodeParts } from "./running-node.js";
import { withOwnAddresses } from "./peer/own-addresses.js";
import { tryAddresses } from "./net/try-addresses.js";
import { logWalEvent } from "./log-lines/wal-events.js";
import { requireWritable } from "./data-dir/disks/writable-directory.js";
import type { NodeOptions } from "./settings/node-options.js";

/**
 * Starts a node: locks its directory, recovers its log and listens. It serves requests once its cluster has formed.
 * @param mayHaveCluster whether a cluster that this node once belonged to may still be running. It is false in tests.
 * @throws an error with a `code`, which `exitCodeOf` maps to an exit status. Nothing is left open in that case.
 */
export async function startNode(
  givenOptions: StartOptions,
  parts: NodeParts = {},
  mayHaveCluster = false,
): Promise<Node> {
  checkPlatform();
  // The addon is loaded now, because the installation may be gone by the first large value (C31).
  loadAddon();
  const unresolved = withDefaults(givenOptions);
  // Such a node waits for a running cluster to call it before it forms one, so that no second cluster arises (R33).
  const listensFirst = unresolved.auto === true || mayHaveCluster;
  // Check the mount first. An unmounted directory is often unwritable too, and that error would hide the cause.
  demandMounted(unresolved.dataDir);
  requireWritable(unresolved.dataDir);
  const usual = await withOwnAddresses(unresolved);
  const options = withDrill(usual, await unrecordedDrillPort(usual));
  // A damaged server *retires*: it gives up its id and moves its files aside (R32). A crash may have cut that short.
  await finishRetiring(options, parts);
  try {
    return await openNode(options, parts, listensFirst);
  } catch (error) {
    // This rethrows, unless the error is damage that the node can recover from by moving its files aside.
    await retireDamagedServer(options, parts, error);
    return openNode(options, parts, listensFirst);
  }
}

async function openNode(options: NodeOptions, parts: NodeParts, listensFirst: boolean): Promise<Node> {
  requireNoUnfinishedRestore(options.dataDir);
  checkDataDirectory(options);
  requireRestorable(options);
  await tryAddresses(options);
  createDirectory(options.dataDir);
  const timings = new Timings();
  let node: Node | null = null;
  const context = (): LogContext => ({ group: FIRST_GROUP, term: node?.term ?? 0 });
  const logger = createLogger(options.logLevel, options.name, context, options);
  for (const warning of [...ignoredVariables(process.env), ...prepareDirectory(options)])
    logger.warn(warning);
  const openingLines = new OpeningLines(logger);
  const log = await LogWriter.open({
    ...(parts.fileSystem === undefined ? {} : { fileSystem: parts.fileSystem }),
    dir: join(options.dataDir, "wal"),
    enableMemtable: !opensAsWitness(options),
    segmentBytes: segmentBytes(options),
    sealAfterMs: options.walSealAfterMs,
    memtableBytes: options.walMemtableBytes,
    onSynced: (tookMs) => timings.synced(tookMs),
    onProgress: (segments, segmentsTotal) => openingLines.log(segments, segmentsTotal),
    onEvent: (event) => {
      // A failed log write must stop the node, even if no caller is waiting for that write's result (W1).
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
  // The next start moves a damaged log aside, so the exit code must ask for that start.
  if (options.auto === true) node.ended.catch((error: unknown) => markIfRecoverable(options, error));
  try {
    await node.listen(listensFirst);
    // Some damage to the log shows only when the log is compared with the store.
    const failure = options.auto === true ? await node.failureToOpen() : null;
    if (isLogDamage(failure)) throw failure;
  } catch (error) {
    await node.close();
    throw error;
  }
  return node;
}

/** Marks the mount points above the data, so that a later start can detect a missing disk. Returns warnings. */
function prepareDirectory(options: NodeOptions): readonly string[] {
  const { auto, dataDir, start } = options;
  const markerWarnings = markMounts(dataDir);
  // `markerWarnings` say that the node would start empty if its disk were missing. That can happen only with --init or
  // --join, so they are left out for "resume". With --auto, starting empty is intended.
  const mayStartEmpty = start !== "resume" && auto !== true;
  return [...warningsAboutRestored(options), ...(mayStartEmpty ? markerWarnings : [])];
}
