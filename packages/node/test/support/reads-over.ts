import { DEFAULT_LIMITS } from "@raftkv/protocol";
import type { WireReply } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/base/timers";
import { Timings } from "../../dist/base/timings.js";
import type { ServingGroup } from "../../dist/group/serving.js";
import type { ReadOperation, Reads, ReadsOptions } from "../../dist/native/reads/reads.js";
import { ReadPath } from "../../dist/service/reads/read-path.js";
import { RecordingClient } from "./request-values.js";

/** Returns the options of the native reads, with a real read path over `serving`. */
export function readsOptions(
  serving: () => ServingGroup | null,
  more: Partial<ReadsOptions> = {},
): ReadsOptions {
  const readPath = new ReadPath({
    waitingMax: 100,
    serving,
    whyNot: () => "starting",
    timings: new Timings(),
    onFailed(error) {
      throw error;
    },
  });
  return {
    readPath,
    limits: DEFAULT_LIMITS,
    requestTimeoutMs: 600_000,
    clients: async () => ({ clients: [], missing: [] }),
    allHolders: async () => [],
    ...more,
  };
}

/** Serves a read, and returns its reply, or the code of its refusal. */
export async function answerOf(
  reads: Reads,
  request: ReadOperation,
  client = new RecordingClient(),
): Promise<WireReply | string> {
  reads.serve(request, client);
  while (client.told.length === 0) await nextTurn();
  const outcome = client.told.pop() ?? "";
  return client.replies.pop() ?? outcome;
}
