import { LOG_FORMAT } from "@raftkv/fsm";
import type { Command, Settings } from "@raftkv/fsm";
import { closeWithTest } from "@raftkv/kit";
import { rm } from "node:fs/promises";
import { TestLog } from "./log.js";
import type { Around } from "./log.js";
import { bytes, put, txn } from "./machine.js";

/** Opens a log that is removed after the test. It has the newest log format, unless the settings name another. */
export async function openLog(settings: Partial<Settings> = {}): Promise<TestLog> {
  const log = await TestLog.open();
  closeWithTest({
    async close() {
      await log.close();
      await rm(log.directory, { recursive: true, force: true });
    },
  });
  await log.apply({ kind: "settingsChange", settings: { logFormat: LOG_FORMAT, ...settings } });
  return log;
}

/** Applies a command, and returns the revision after it. */
export async function write(log: TestLog, command: Command, around: Around = {}): Promise<number> {
  await log.apply(command, around);
  return log.store.revision;
}

/** Gives all keys the same value in one revision, and returns that revision. */
export function putAll(log: TestLog, keys: readonly string[], value = "1"): Promise<number> {
  const puts = keys.map((key) => put(key, value));
  return write(log, txn([], puts));
}

/** Returns `count` keys in ascending order. */
export function numberedKeys(count: number): string[] {
  return Array.from({ length: count }, (_, at) => `k${String(at).padStart(5, "0")}`);
}

export const textOf = (data: Uint8Array): string => Buffer.from(data).toString("latin1");

export function storedValue(log: TestLog, key: string): string | null {
  const found = log.store.get(bytes(key));
  return found && textOf(found.value);
}

/** Routes the keys from `start` on to another Raft group. */
export async function giveAwayKeysFrom(log: TestLog, start: string): Promise<void> {
  const routes = [
    { routeId: 1, start: bytes(""), end: bytes(start), groupId: 1 },
    { routeId: 0, start: bytes(start), end: null, groupId: 2 },
  ];
  await log.apply({ kind: "catalogChange", expectedVersion: 1, routes });
}
