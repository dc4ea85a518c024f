import type { Command, Op } from "@raftkv/fsm";
import type { TxnAppend } from "@raftkv/protocol";
import type { WriteOrigin } from "../group/writes/client-proposal.js";
import { visible } from "../base/visible-text.js";
import type { Requester } from "./requester.js";
import { readableData } from "../group/serving.js";
import type { ServingGroup } from "../group/serving.js";

/** As milliseconds, a timestamp below this value is before 1973. The client probably sent seconds by mistake. */
const SECONDS_LIKELY_BELOW = 1e11;
/** A connection gets one warning per stream, for at most this many streams. */
const WARNINGS_MAX = 100;

/**
 * Warns a client that appends records which are older than their stream's retention period and will be trimmed at once.
 * Such an append is still accepted, because it may be part of a backfill.
 */
export class OldRecords {
  readonly #serving: () => ServingGroup | null;
  readonly #warnedStreams = new WeakMap<Requester, Set<number>>();

  constructor(serving: () => ServingGroup | null) {
    this.#serving = serving;
  }

  /** Wraps the requester so that any warning is sent before the command's reply. */
  originFor(command: Command, requester: Requester): WriteOrigin {
    if (!hasTimestamp(command)) return requester;
    return {
      applied: (requestId, result) => {
        // `ops` is the branch that a transaction has taken, and false for any other command.
        const ops =
          command.kind === "txn" && result.kind === "txn" && (result.succeeded ? command.then : command.else);
        if (result.kind !== "refused") for (const op of ops || [command]) this.#check(op, requester);
        requester.applied(requestId, result);
      },
      refused: (requestId, refusal) => requester.refused(requestId, refusal),
    };
  }

  #check(op: Command | Op, requester: Requester): void {
    if (op.kind === "append") this.#warn(op, requester);
    else if (op.kind === "txn") for (const inner of [...op.then, ...op.else]) this.#check(inner, requester);
  }

  #warn({ name, timestampMs }: TxnAppend, requester: Requester): void {
    const data = readableData(this.#serving());
    const stream = data?.machine.streams.info(name) ?? null;
    if (data === null || stream === null || stream.keepMs === 0 || timestampMs === null) return;
    // Timestamps in a stream never decrease, so an append that is older than `firstTimestampMs` is stored with a later
    // timestamp. Use the later of the two to decide whether the records will be trimmed.
    if (Math.max(timestampMs, stream.firstTimestampMs) >= data.group.time.nowMs() - stream.keepMs) return;
    const warned = this.#warnedStreams.get(requester) ?? new Set();
    if (warned.has(stream.id) || warned.size >= WARNINGS_MAX) return;
    this.#warnedStreams.set(requester, warned.add(stream.id));
    const limit = `the stream "${visible(Buffer.from(name).toString())}" keeps records for ${stream.keepMs} ms`;
    const hint = timestampMs < SECONDS_LIKELY_BELOW ? "; is that a number of seconds, not milliseconds?" : "";
    const message = `${limit}, so those with timestampMs ${timestampMs} are trimmed at once${hint}`;
    requester.warn?.("RECORD_TOO_OLD", message);
  }
}

function hasTimestamp(command: Command | Op): boolean {
  if (command.kind === "append") return command.timestampMs !== null;
  return command.kind === "txn" && (command.then.some(hasTimestamp) || command.else.some(hasTimestamp));
}
