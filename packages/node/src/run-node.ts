import { clearTimeout, setTimeout } from "@raftkv/base/timers";
import { tuneCompiler } from "./compiler-flags.js";
import { EXIT, exitCodeOf, isFailedRead, isRefusedSync } from "./base/errors.js";
import { checkPlatform } from "./base/platform.js";
import { RecoveredError } from "./data-dir/records/recovered-file.js";
import { remedyFor } from "./group/healing/remedy.js";
import { neverWaitForStandardError } from "./log-lines/standard-streams.js";
import { lastWriteText } from "./recovery/last-write.js";
import { startNode } from "./start-node.js";
import type { NodeParts, RunningNode } from "./running-node.js";
import { memoryBytesOf } from "./settings/given-options.js";
import type { StartOptions } from "./settings/given-options.js";
import { NEW_CLUSTER_VARIABLE } from "./settings/new-cluster.js";
import { visibleLines } from "./base/visible-text.js";
import { tuneCollector } from "./garbage-collector.js";

/** A shutdown that takes longer than this is considered hung. Exiting then is safe, because the log is durable. */
const STOP_MS = 20_000;

/** Takes the place of signals in a node that is a service's child process. Only `raftkv/embed` passes one. */
interface Parent {
  /** Resolves when the node must stop. */
  readonly stop: Promise<void>;
  readonly onListening: () => void;
}

/**
 * Runs a node until a signal stops it or it fails, and then exits the process. The exit status gives the cause.
 * @throws the errors of `startNode`.
 */
export async function runNode(options: StartOptions, parts: NodeParts = {}, parent?: Parent): Promise<never> {
  // The preparation of the process already fails on Windows, so the check of `startNode` would come too late.
  checkPlatform();
  const collector = tuneCollector(memoryBytesOf(options));
  neverWaitForStandardError();
  // An uncaught error leaves the state unknown, so the process must exit, even during startup or shutdown (C6).
  const crash = new Promise<never>((_resolve, reject) => {
    process.on("uncaughtException", reject);
    process.on("unhandledRejection", reject);
  });
  // The parent's stop also interrupts the startup, whose recovery can take minutes. The node has served nothing by
  // then, so the process may simply exit.
  const parentStop = parent === undefined ? [] : [parent.stop];
  // `raftkv cluster start` sets this variable for a new cluster, whose nodes need not listen for an old one (R33).
  const mayHaveCluster = process.env[NEW_CLUSTER_VARIABLE] !== "1";
  const node = await Promise.race([
    startNode(options, { ...parts, isEmbedded: parent !== undefined }, mayHaveCluster),
    crash,
    ...parentStop,
  ]).catch(async (error: unknown) => {
    collector.stop();
    throw await withRemedy(error, options, parts);
  });
  // There is no node if the parent has asked for a stop during the startup.
  if (node === undefined) process.exit(0);
  tuneCompiler(() => node.requestsServed);
  const stop = parent?.stop ?? signalled();
  parent?.onListening();
  try {
    await Promise.race([stop, node.ended, crash]);
    await Promise.race([closeNode(node), crash]);
  } catch (error) {
    process.stderr.write(`error: ${visibleLines(describe(await withRemedy(error, options, parts)))}\n`);
    process.exit(exitCodeOf(error));
  }
  process.exit(0);
}

function signalled(): Promise<void> {
  return new Promise((resolve) => {
    for (const signal of ["SIGTERM", "SIGINT"] as const) process.on(signal, () => resolve());
  });
}

/** Completes the instructions in an error that a restart will not fix. */
async function withRemedy(
  error: unknown,
  options: StartOptions,
  { settingsText }: NodeParts,
): Promise<unknown> {
  if (error instanceof RecoveredError)
    return new RecoveredError(options, error.clusterId, `${await lastWriteText(options)}. `, settingsText);
  if (error instanceof Error && isFailedRead(error))
    error.message += `; check the disk, and start the node again. If the error stays, ${remedyFor(options)}`;
  if (error instanceof Error && isRefusedSync(error))
    error.message += `; ${options.dataDir} needs a file system that can sync files and directories, such as a local disk`;
  if (!(error instanceof Error) || exitCodeOf(error) !== EXIT.damaged) return error;
  // The OLDER_COPY message has its own instructions.
  if (!("code" in error && error.code === "OLDER_COPY")) error.message += `; ${remedyFor(options)}`;
  return error;
}

/** Returns the message of an error that has a code. Any other error is a bug, so its stack trace is returned. */
function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const isTyped = typeof (error as { readonly code?: unknown }).code === "string";
  return isTyped ? error.message : (error.stack ?? error.message);
}

/** Closes the node. @throws any failure that occurred during the shutdown, even if the node did close. */
async function closeNode(node: RunningNode): Promise<void> {
  const timer = setTimeout(() => {
    process.stderr.write(
      `error: ${node.name} did not stop within ${STOP_MS} ms; no acknowledged write is lost\n`,
    );
    process.exit(exitCodeOf(null));
  }, STOP_MS);
  try {
    await node.close();
    await node.ended;
  } finally {
    clearTimeout(timer);
  }
}
