import { NO_SESSION } from "@raftkv/fsm";
import type { LogProposal } from "../../../dist/group/writes/log-proposal.js";
import { standIn } from "../../support/stand-in.js";

export const QUEUE_BYTES = 32 * 1024 * 1024;
/** An increment with a TTL needs both the cluster's time and a newer log format. */
const INCREMENT = { kind: "increment", key: Buffer.from("k"), by: 1, ttlMs: 5 };

/** Makes writes that expire at 100 ms, and notes what becomes of them. */
export function gatedWrites() {
  const outcomes: string[] = [];
  const refused = ({ code }: { code: string }) => outcomes.push(code);
  return {
    admit: ({ command }: LogProposal) => outcomes.push(command.kind),
    outcomes: () => outcomes.splice(0).join(", "),
    write: (fields = {}): LogProposal =>
      standIn({
        command: INCREMENT,
        envelope: { ...NO_SESSION, user: 2 },
        bytes: 1,
        expiresAtMs: 100,
        refused,
        ...fields,
      }),
  };
}
