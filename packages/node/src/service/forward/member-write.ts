import { MEMBER_USER } from "@raftkv/fsm";
import type { Command, CommandResult } from "@raftkv/fsm";
import { performance } from "@raftkv/base/timers";
import { WriteCall } from "./call.js";
import type { Forwarder } from "./forwarder.js";

const TIMEOUT_MS = 5_000;

/** Sends a command to the leader on this member's own behalf. Resolves to whether it succeeded and was applied here. */
export function writeAsMember(forwarder: Forwarder, command: Command): Promise<boolean> {
  return new Promise((resolve) => {
    const expiresAtMs = performance.now() + TIMEOUT_MS;
    const refused = (): void => resolve(false);
    const done = ({ kind }: CommandResult): void =>
      forwarder.answered.whenApplied(expiresAtMs, () => resolve(kind !== "refused"), refused);
    const caller = { closed: false, permitted: () => undefined, ended: () => undefined };
    const from = { caller, user: MEMBER_USER, expiresAtMs, answer: { done, refused } };
    forwarder.add(new WriteCall(command, from), false);
  });
}
