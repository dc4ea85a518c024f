// Resets a forgotten root password. The operator writes a new hash to a member's data directory, and the member
// proposes the change at its next start. Because the reset goes through the log, it reaches all replicas. Because it
// needs file access, no network request can trigger it (A8).
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { MEMBER_USER, ROOT } from "@raftkv/fsm";
import type { Command, CommandResult } from "@raftkv/fsm";
import { nodeFileSystem } from "raft-ts";
import { checkedJson, parseCheckedJson } from "../data-dir/records/checked-json.js";
import { drillOf, hasDrill } from "../data-dir/drill.js";
import { replaceFileDurably, syncDirectory } from "../data-dir/records/durable-file.js";
import { requireOwner } from "../offline/owner.js";
import { WriteCall } from "./forward/call.js";
import type { Forwarder } from "./forward/forwarder.js";
import type { Logger } from "../log-lines/logger.js";
import { AUTH_SETTINGS } from "../settings/numeric/auth.js";
import { validatePassword } from "../auth/changes.js";
import { hashWith, newSecret, newSetting } from "../auth/passwords/scrypt.js";

const FILE = "root-reset.json";
const ATTEMPT_TIMEOUT_MS = 5_000;
const RETRY_MS = 500;

/**
 * Stores a new root password in a stopped node's data directory. The node applies it at its next start.
 * @throws {WalLockedError} if the node is running.
 * @throws {DataDirectoryError} NO_DATA if the directory holds no node, FOREIGN_DATA if another user owns it.
 * @throws {RangeError} if the password is empty or too long.
 */
export async function prepareRootReset(
  dataDir: string,
  password: Uint8Array,
  cost: number = AUTH_SETTINGS.passwordCost.default,
): Promise<void> {
  // A reset during a drill must never reach production (R40).
  if (hasDrill(dataDir)) return prepareRootReset(drillOf(dataDir), password, cost);
  requireOwner(dataDir);
  const fault = validatePassword(password);
  if (fault !== null) throw new RangeError(fault.message);
  const lock = await nodeFileSystem.lock(join(dataDir, "wal"));
  try {
    replaceFileDurably(join(dataDir, FILE), checkedJson({ hash: hashWith(newSetting(cost), password) }));
  } finally {
    await lock.release();
  }
}

/** Proposes the password from the reset file, if there is one, until it is applied. It then deletes the file. */
export class RootReset {
  readonly #dataDir: string;
  readonly #forwarder: Pick<Forwarder, "add">;
  readonly #logger: Logger;
  /** Null if there is no usable reset file, and once the reset is finished. */
  #pendingCommand: Command | null;
  /** Infinity while an attempt is in flight. */
  #nextAttemptMs = 0;

  constructor(dataDir: string, forwarder: Pick<Forwarder, "add">, logger: Logger) {
    this.#dataDir = dataDir;
    this.#forwarder = forwarder;
    this.#logger = logger;
    this.#pendingCommand = this.#readResetFile();
  }

  /**
   * Sends the command to the leader like a client's write, with a stub in place of the client. Every callback but
   * `done` only allows another attempt, `RETRY_MS` after this one began.
   */
  tick(nowMs: number): void {
    const command = this.#pendingCommand;
    if (command === null || nowMs < this.#nextAttemptMs) return;
    this.#nextAttemptMs = Infinity;
    const ended = (): void => void (this.#nextAttemptMs = nowMs + RETRY_MS);
    const origin = {
      caller: { closed: false, permitted: ended, ended },
      user: MEMBER_USER,
      expiresAtMs: nowMs + ATTEMPT_TIMEOUT_MS,
      answer: { done: (result: CommandResult) => this.#done(result), refused: ended },
    };
    this.#forwarder.add(new WriteCall(command, origin), false);
  }

  #done(result: CommandResult): void {
    // Any other refusal leaves the command pending, so `tick` tries again.
    if (result.kind === "refused" && result.code !== "USER_NOT_FOUND") return;
    this.#pendingCommand = null;
    const outcome =
      result.kind === "refused" ? "changed nothing: there is no user root" : "gave root a new password";
    this.#logger.warn({ audit: "rootReset" }, `${FILE} ${outcome}`);
    try {
      rmSync(join(this.#dataDir, FILE), { force: true });
      syncDirectory(this.#dataDir);
    } catch (error) {
      this.#logger.error(
        `remove ${FILE}, or the next start sets that password again: ${(error as Error).message}`,
      );
    }
  }

  #readResetFile(): Command | null {
    try {
      const { fields } = parseCheckedJson(readFileSync(join(this.#dataDir, FILE), "utf8"));
      if (!("hash" in fields) || typeof fields.hash !== "string") throw new Error("it has no hash");
      // Version 0.2.0 could write a reset file with an empty password.
      if (hashWith(fields.hash, new Uint8Array()) === fields.hash)
        return this.#ignore("its password is empty");
      return {
        kind: "authChange",
        change: { kind: "userPassword", name: ROOT, secret: newSecret(fields.hash) },
      };
    } catch (error) {
      // Only the error code is logged, because a parser's message may quote the hash.
      const { code = "it is damaged" } = error as NodeJS.ErrnoException;
      return code === "ENOENT" ? null : this.#ignore(code);
    }
  }

  #ignore(reason: string): null {
    this.#logger.error(`${FILE} is ignored (${reason}): reset the password once more`);
    return null;
  }
}
