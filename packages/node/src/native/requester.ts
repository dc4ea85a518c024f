import type { LoginRequest, WireReply } from "@raftkv/protocol";
import type { Login } from "../auth/login.js";
import type { WriteOrigin } from "../group/writes/client-proposal.js";
import type { Reader } from "../service/reads/read-path.js";

/** The connection that sent a request and receives the reply. */
export interface Requester extends Reader, WriteOrigin {
  /** Absent for an anonymous client. */
  login?: Login;
  /** The client's address and name, as `clientLabel` formats them. */
  readonly label?: string;
  /** Called after a login has succeeded. Returns false, and refuses it, if the user may not have this connection. */
  loggedIn?(request: LoginRequest): boolean;
  /** Sends a warning to the client. */
  warn?(code: string, message: string): void;
  /** `bytes` is the approximate size of the keys and values in the reply. */
  answer(reply: WireReply, bytes: number): void;
}
