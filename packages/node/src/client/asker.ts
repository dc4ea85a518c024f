import type { WireReply } from "@raftkv/protocol";
import type { WriteOrigin } from "../group/writes/client-proposal.js";

/** Who asks: one client's connection. */
export interface Asker extends WriteOrigin {
  readonly closed: boolean;
  /** So much waits to be read by this client that it must not be given more (C7). */
  readonly isBehind: boolean;
  /** When it was given its last large answer; -Infinity when never, null before its first. Of whoever reads for it. */
  largeAnswerAtMs: number | null;
  /** `bytes` of keys and values in it, about. */
  answer(reply: WireReply, bytes: number): void;
}
