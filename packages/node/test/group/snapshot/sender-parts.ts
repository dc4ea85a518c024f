import { nextTurn } from "@raftkv/protocol/timers";
import type { SnapshotReader } from "@raftkv/store";
import type { SnapshotSenderOptions } from "../../../dist/group/snapshot/sender.js";
import { SILENT } from "../../support/silent-logger.js";
import { standIn } from "../../support/stand-in.js";

/** Returns the options of a sender whose snapshots have index 10 and no chunks. `done` lists its latest actions. */
export function senderParts() {
  const actions: string[] = [];
  const reader = {
    position: { index: 10, term: 1 },
    chunk: async () => null,
    close: async () => actions.push("close"),
  };
  const options: SnapshotSenderOptions = {
    bandwidth: standIn({}),
    idleMs: 5_000,
    logger: SILENT,
    isQuiet: () => false,
    openSnapshot: async () => standIn<SnapshotReader>(reader),
    baseAt: (index) => standIn({ index, term: 1 }),
    announce: () => actions.push("announce"),
    send: (_to, message) =>
      actions.push("transfer" in message ? `${message.kind} ${message.transfer}` : message.kind),
    reported: (_peer, ok) => actions.push(ok ? "succeeded" : "failed"),
  };
  return { options, done: () => nextTurn().then(() => actions.splice(0).join(", ")) };
}
