import { rangeContains } from "@raftkv/base";
import type { KeyRange } from "@raftkv/base";
import type { Client } from "@raftkv/client";
import type { Context } from "@raftkv/base/command";
import { CliError, EXIT, counted } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { quoted } from "../../export/naming.js";
import { Progress } from "../../output/progress-lines.js";
import { chunksOf, streamsIn } from "../../export/chunks.js";

/** Other writes wait for a deletion, and a step of this size takes about a tenth of a second. */
const STEP_KEYS = 2_000;

export interface Deleted {
  readonly revision: number;
  readonly deleted: number;
  /** The steps took place after `since` and up to `until`. It is absent unless the cluster knows their exact times. */
  readonly times?: { readonly since: Date; readonly until: Date } | undefined;
}

interface Step extends Deleted {
  /** The first key that the step deleted. Its history gives the time of the step. */
  readonly first: Uint8Array;
}

/** Deletes a span in key order, in many revisions. It keeps no state, so a second run continues an interrupted one. */
export async function deleteInSteps(
  context: Context,
  argv: ClusterOptions,
  span: KeyRange,
): Promise<Deleted> {
  let revision = 0;
  let deleted = 0;
  let total = 0;
  let times: Deleted["times"];
  const progress = new Progress(context.err, {
    shownFrom: STEP_KEYS,
    format: (keys) => `deleting {bar} {percentage}% of ${keys} keys`,
    line: () => `deleted ${deleted}${deleted > total ? "" : ` of ${total}`} keys`,
  });
  try {
    await withClient(context, argv, async (client) => {
      await refuseStreams(client, span);
      total = await countUnlessSlow(client, span);
      // The first and the last step that deleted anything.
      const firstAndLastStep: Step[] = [];
      for await (const step of steps(client, span)) {
        if (step.deleted > 0) firstAndLastStep[Math.min(firstAndLastStep.length, 1)] = step;
        revision = step.revision;
        deleted += step.deleted;
        progress.at(Math.min(deleted, total), total);
      }
      times = await timesOf(client, firstAndLastStep);
    });
  } catch (error) {
    if (!(error instanceof CliError) || deleted === 0) throw error;
    const progressText = `${counted(deleted, "key")} had been deleted by then; the same command deletes the rest`;
    throw new CliError(error.code, error.exitCode, `${error.message}; ${progressText}`, { deleted });
  } finally {
    progress.end();
  }
  return { revision, deleted, times };
}

/** The times serve only a hint, so a failure to read them is ignored. */
async function timesOf(client: Client, firstAndLastStep: readonly Step[]): Promise<Deleted["times"]> {
  const times: number[] = [];
  for (const { first, revision } of firstAndLastStep) {
    const history = await client.history(first, { toRevision: revision, limit: 1 }).catch(() => null);
    const entry = history?.entries[0];
    if (entry?.revision !== revision || entry.time === null || entry.isTimeApproximate) return undefined;
    times.push(entry.time.getTime());
  }
  // `since` is exclusive, so it lies one millisecond before the first step.
  return times.length === 0
    ? undefined
    : { since: new Date(Math.min(...times) - 1), until: new Date(Math.max(...times)) };
}

/** The cluster would refuse the step that reaches a stream, but only after the earlier keys are gone. */
async function refuseStreams(client: Client, span: KeyRange): Promise<void> {
  const streams = await streamsIn(client, span, {});
  const streamWithRecords = streams.find(
    ({ first, name, next }) => next > first && rangeContains(span, chunksOf(name).start),
  );
  if (streamWithRecords === undefined) return;
  const message = `the range holds the stream ${quoted(streamWithRecords.name)}, so nothing was deleted: use \`stream delete\` first`;
  throw new CliError("RESERVED_KEY", EXIT.refused, message);
}

/** The count serves only the progress, so a range that is too large to count in time counts as 0. */
async function countUnlessSlow(client: Client, span: KeyRange): Promise<number> {
  try {
    return await client.count(span);
  } catch (error) {
    if ((error as { code?: unknown }).code === "TIMEOUT") return 0;
    throw error;
  }
}

async function* steps(client: Client, span: KeyRange): AsyncGenerator<Step, void, undefined> {
  let limit = STEP_KEYS;
  for (let start: Uint8Array | null = span.start; start !== null;) {
    const rest: KeyRange = { start, end: span.end };
    // One key more than a step is read, because a step ends before the first key of the next.
    const { entries } = await client.getRange<Uint8Array>(rest, { limit: limit + 1, keysOnly: true });
    const next: Uint8Array | null = entries[limit]?.key ?? null;
    try {
      yield { ...(await client.delete({ start, end: next ?? span.end })), first: entries[0]?.key ?? start };
      start = next;
    } catch (error) {
      // The cluster may have a lower limit, or other clients have added keys since the read.
      if ((error as { code?: unknown }).code !== "TOO_LARGE" || limit === 1) throw error;
      limit = Math.ceil(limit / 2);
    }
  }
}
