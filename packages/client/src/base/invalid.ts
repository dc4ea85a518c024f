import { RaftKvError } from "@raftkv/protocol";

export function invalid(message: string, options?: ErrorOptions): RaftKvError {
  return new RaftKvError("INVALID_ARGUMENT", message, options);
}
