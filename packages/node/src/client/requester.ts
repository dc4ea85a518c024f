import type { WireReply } from "@raftkv/protocol";
import type { Login } from "../auth/login.js";
import type { WriteOrigin } from "../group/writes/client-proposal.js";

/** The client connection that a request came from, and that gets its answer. */
export interface Requester extends WriteOrigin {
  readonly closed: boolean;
  /** Whose requests these are; nobody's if it is absent. */
  login?: Login;
  /** This client has left so much unread that it must not be given more (C7). */
  readonly isBehind: boolean;
  /** `DeferredReads` keeps here when the last large answer left: null before any answer, -Infinity after small ones only. */
  largeAnswerAtMs: number | null;
  /** Passes a warning on, if the client's protocol has a place for it. */
  warn?(code: string, message: string): void;
  /** `bytes` is about the size of the keys and values in the reply. */
  answer(reply: WireReply, bytes: number): void;
}
