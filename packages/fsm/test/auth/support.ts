import type { CommandResult, UsersChange } from "@raftkv/fsm";
import { MEMBER_USER } from "@raftkv/fsm";
import type { TestLog } from "../support/log.js";
import { bytes } from "../support/machine.js";

export const SECRET = { hash: Uint8Array.of(1), key: Uint8Array.of(2) };

/** The code of a refusal, or else the kind of the result. */
export function outcome(result: CommandResult): string {
  return result.kind === "refused" ? result.code : result.kind;
}

export function range(start: string, end: string | null) {
  return { start: bytes(start), end: end === null ? null : bytes(end) };
}

export async function change(log: TestLog, wanted: UsersChange): Promise<string> {
  return outcome(await log.apply({ kind: "authChange", change: wanted }, { user: MEMBER_USER }));
}

/** Adds a user and a role of the same name, and returns the user's number. */
export async function addUser(log: TestLog, name: string): Promise<number> {
  await change(log, { kind: "userAdd", name, secret: SECRET });
  await change(log, { kind: "roleAdd", name });
  await change(log, { kind: "userGrant", name, role: name });
  return log.machine.users.named(name)?.number ?? 0;
}
