import { nextTurn } from "@raftkv/base/timers";
import { Bandwidth } from "../../../dist/group/snapshot/bandwidth.js";
import type { SnapshotSenderOptions } from "../../../dist/group/snapshot/sender.js";
import type { Chunks } from "../../../dist/group/snapshot/transfer.js";
import { baseAt } from "../../support/core-values.js";
import { SILENT } from "../../support/silent-logger.js";

export const ABOUT = { clusterId: "c", node: "n1", version: "1", savedAt: "" };

/** Fakes the store's snapshot of index 10. */
export function readerOf(chunks: readonly Buffer[], more: Partial<Chunks> = {}): Chunks {
  return {
    position: { index: 10, term: 1, revision: 1, floor: 0, keys: 0 },
    chunk: async (number) => chunks[number] ?? null,
    release() {},
    close: async () => {},
    ...more,
  };
}

/** Returns the options of a sender whose snapshots have index 10 and no chunks. `done` lists its latest actions. */
export function senderParts() {
  const actions: string[] = [];
  const reader = readerOf([], { close: async () => void actions.push("close") });
  const options: SnapshotSenderOptions = {
    bandwidth: new Bandwidth(1e12),
    idleMs: 5_000,
    logger: SILENT,
    mayHurry: () => false,
    isRateFixed: false,
    openSnapshot: async () => reader,
    baseAt,
    announce: () => actions.push("announce"),
    send: (_to, message) =>
      actions.push("transfer" in message ? `${message.kind} ${message.transfer}` : message.kind),
    reported: (_peer, ok) => actions.push(ok ? "succeeded" : "failed"),
  };
  return { options, done: () => nextTurn().then(() => actions.splice(0).join(", ")) };
}
