import { NO_SESSION, encodedSize } from "@raftkv/fsm";
import { singleKey } from "@raftkv/base";
import { logIndex, term } from "raft-ts";
import { entryBytes } from "../../dist/group/writes/entry-bodies.js";
import type { LogProposal } from "../../dist/group/writes/log-proposal.js";
import type { ByteBudget } from "../../dist/scheduling/byte-budget.js";
import { ClientProposal } from "../../dist/group/writes/client-proposal.js";
import type { WriteOrigin } from "../../dist/group/writes/client-proposal.js";
import { DurationHistogram } from "../../dist/base/duration-histogram.js";
import type { RequestRefusal } from "../../dist/base/refusals.js";

export interface Told {
  /** The replies in order, such as "1 applied" or "2 OVERLOADED". */
  readonly answers: string[];
  readonly origin: WriteOrigin;
}

/** Returns a fake client that records the replies to its writes. */
export function told(): Told {
  const answers: string[] = [];
  const origin = {
    applied: (requestId: number) => void answers.push(`${requestId} applied`),
    refused: (requestId: number, refusal: RequestRefusal) =>
      void answers.push(`${requestId} ${refusal.code}`),
  };
  return { answers, origin };
}

export function proposalOf(
  origin: WriteOrigin,
  requestId: number,
  more: { expiresAtMs?: number; bytes?: number; budget?: ByteBudget<ClientProposal> } = {},
): ClientProposal {
  return new ClientProposal({
    bytes: more.bytes ?? 40,
    command: { kind: "delete", range: singleKey(new Uint8Array()), wantPrevious: false },
    envelope: NO_SESSION,
    requestId,
    origin,
    expiresAtMs: more.expiresAtMs ?? 1_000,
    beganMs: 0,
    took: new DurationHistogram(),
    admission: { budget: more.budget ?? { give: () => undefined }, propose: () => undefined },
  });
}

/** Returns a write that goes straight to the group, and has no deadline. */
export function logProposal(more: Partial<LogProposal> = {}): LogProposal {
  const command = { kind: "compact", revision: 1 } as const;
  const bytes = entryBytes(encodedSize(command, NO_SESSION));
  return {
    command,
    envelope: NO_SESSION,
    bytes,
    expiresAtMs: Infinity,
    term: term(0),
    index: logIndex(0),
    applied() {},
    refused() {},
    ...more,
  };
}
