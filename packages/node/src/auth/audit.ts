import type { CommandResult, UsersView } from "@raftkv/fsm";
import type { AuthChange } from "@raftkv/protocol";
import type { RequestRefusal } from "../base/refusals.js";
import type { Logger } from "../log-lines/logger.js";
import { RepeatedLines } from "../log-lines/repeated-lines.js";
import type { Login } from "./login.js";
import { quoted, shownName } from "./names.js";
import { denialOf, isDenial } from "./refusals.js";

export interface Actor {
  readonly user: string | null;
  readonly remote: string;
}

/** Logs changes to users and denied requests. It never logs a password, hash or ticket (A6). */
export class Audit {
  readonly #logger: Logger;
  readonly #lines: RepeatedLines;
  readonly #users: () => UsersView | null;

  constructor(logger: Logger, repeatMs: number, users: () => UsersView | null) {
    this.#logger = logger;
    this.#lines = new RepeatedLines(logger, repeatMs);
    this.#users = users;
  }

  actor(login: Login): Actor {
    const users = this.#users();
    const user = users?.numbered(login.numberIn(users)) ?? null;
    return { user: user === null ? null : shownName(user.name), remote: login.address };
  }

  /** Logs denials and failed logins. Each error code has its own rate limit, so a flood of one cannot hide another. */
  refused(login: Login, { code, message }: Pick<RequestRefusal, "code" | "message">): void {
    if (isDenial(code) || code === "LOGIN_FAILED")
      this.#lines.warn(`refused: ${code}`, { audit: code, ...this.actor(login) }, `refused: ${message}`);
  }

  /** Logs a command's result if the state machine denied the command. */
  applied(login: Login, result: CommandResult): void {
    if (result.kind === "refused" && isDenial(result.code)) this.refused(login, denialOf(result));
  }

  /**
   * Logs a change. `isKnown` is false if its outcome is unknown. These lines are not rate-limited, because an attacker
   * could then hide one change among many.
   */
  changed(actor: Actor, change: AuthChange, isKnown: boolean): void {
    const line = `${isKnown ? "changed" : "may have changed"} the users: ${described(change)}`;
    this.#logger.info({ audit: change.kind, ...actor }, line);
  }

  close(): void {
    this.#lines.close();
  }
}

function described(change: AuthChange): string {
  const words: string[] = [change.kind];
  if ("name" in change) words.push(quoted(change.name));
  if ("role" in change) words.push(quoted(change.role));
  if ("permission" in change) words.push(change.permission.access);
  const range = "permission" in change ? change.permission.range : "range" in change ? change.range : null;
  if (range !== null)
    words.push(`from ${quoted(range.start)}`, range.end === null ? "on" : `to ${quoted(range.end)}`);
  if ("force" in change && change.force) words.push("by force");
  return words.join(" ");
}
