import { LOG_FORMAT_BASE, demandKnownFormat } from "@raftkv/fsm";
import { logIndex } from "raft-ts";
import type { GroupId, LogIndex, LogWriter, Raft, ServerId } from "raft-ts";
import type { LogProposal } from "./writes/log-proposal.js";

type ConfigurationState = Pick<Raft<LogProposal>, "commitIndex" | "configuration" | "configurationIndex">;

const READ_BYTES_MAX = 4 * 1024 * 1024;

/** Returns the newest log format that every member supports, or null if it is unknown or membership is changing. */
export function formatOfAll(
  { commitIndex, configuration, configurationIndex }: ConfigurationState,
  formatOf: (server: ServerId) => number | null,
  inForce = Infinity,
): number | null {
  if (configurationIndex > commitIndex) return null;
  const { directory, learners, outgoing, voters } = configuration;
  // A listed member that has not started yet, as after a recovery, may come with an older version (F10). A new
  // cluster does not wait for one, because it has neither users nor streams in the base format.
  if (inForce > LOG_FORMAT_BASE && directory?.members.some(({ id }) => id === null) === true) return null;
  let lowest = Infinity;
  for (const server of [...voters, ...outgoing, ...learners]) {
    const format = formatOf(server);
    if (format === null) return null;
    lowest = Math.min(lowest, format);
  }
  return lowest === Infinity ? null : lowest;
}

/**
 * Checks the log format of all unapplied entries, so that an unknown format fails the startup and not a later apply.
 * @throws {NewerFormatError} if a newer version proposed one of the entries.
 */
export async function requireKnownFormats(
  log: LogWriter,
  group: GroupId,
  range: { readonly from: LogIndex; readonly to: LogIndex },
  known: number,
): Promise<void> {
  for (let from = range.from; from < range.to;) {
    const frames = await log.read(group, { from, to: range.to }, { maxBytes: READ_BYTES_MAX });
    for (const { bodyFrom, kind, source } of frames)
      if (kind === "command") demandKnownFormat(source[bodyFrom] ?? 0, known);
    from = logIndex(from + frames.length);
  }
}
