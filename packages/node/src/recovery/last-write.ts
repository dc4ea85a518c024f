import { datesIn, decode } from "@raftkv/fsm";
import type { Command } from "@raftkv/fsm";
import { peekCheckpoint } from "@raftkv/store";
import type { Frame } from "raft-ts";
import { storeOf } from "../backup/founding/restore-in-place.js";
import { FIRST_GROUP } from "../group/open-group.js";
import type { NodeOptions } from "../settings/node-options.js";
import type { Start } from "./remains.js";
import { SurvivorLog } from "./survivor-log.js";

const WRITES: readonly Command["kind"][] = [
  "put",
  "delete",
  "txn",
  "increment",
  "append",
  "streamChange",
  "undo",
];

/** Finds the time of the clients' last write among the entries of a walk, for the operator to judge the loss by. */
export class LastWrite {
  /** It is null if the cluster has never agreed on the time. */
  timeMs: number | null = null;
  /** Whether the write itself has left the log, so that `timeMs` is only the latest that it can have. */
  isEarlier = true;
  #originMs = 0;

  static async before({ head, ...start }: Start, logs: readonly SurvivorLog[]): Promise<LastWrite> {
    const last = new LastWrite();
    if (head === null) return last;
    const { changeOriginMs, logTimeMs, originMs } = datesIn(head, FIRST_GROUP);
    last.timeMs = originMs === 0 ? null : originMs + logTimeMs;
    last.#originMs = changeOriginMs;
    const log = logs.find((one) => one.holds(start));
    await log?.entries(log.base.index, start.index, (frames) => last.see(frames));
    last.#originMs = originMs;
    return last;
  }

  see(frames: readonly Frame[]): void {
    for (const frame of frames) {
      if (frame.kind !== "command") continue;
      const { command, stampMs } = decode(frame.body);
      if (command.kind === "calendar") this.#originMs = command.originMs || this.#originMs;
      if (!WRITES.includes(command.kind) || this.#originMs === 0 || stampMs === 0) continue;
      this.timeMs = this.#originMs + stampMs;
      this.isEarlier = false;
    }
  }
}

/** Says when a node last wrote, from its files, because it may have been stopped before it had applied its log. */
export async function lastWriteText(options: Pick<NodeOptions, "dataDir" | "name">): Promise<string> {
  const last = await lastWriteIn(options.name, options.dataDir).catch(() => new LastWrite());
  if (last.timeMs === null) return "It does not know when it last committed a write";
  return `It last committed a write ${last.isEarlier ? "before" : "at"} ${new Date(last.timeMs).toISOString()}`;
}

async function lastWriteIn(name: string, dataDir: string): Promise<LastWrite> {
  const log = await SurvivorLog.read(name, dataDir);
  const head = await peekCheckpoint(storeOf(dataDir));
  const { index, term } = head ?? log.base;
  const last = await LastWrite.before({ index, term, head, snapshot: null }, [log]);
  await log.entries(index, log.end.index, (frames) => last.see(frames));
  return last;
}
