import type { Checkpoint } from "@raftkv/store";
import { MachineState } from "../state/machine-state.js";

/** Reads a checkpoint's log time, its origin, and the origin of its last change (F11). An unknown origin is 0. */
export function datesIn({ revision, state }: Checkpoint, groupId: number) {
  const { calendar, logTimeMs, origins } = new MachineState(groupId, (name) => state.get(name) ?? null);
  return {
    logTimeMs,
    originMs: calendar.originMs,
    changeOriginMs: origins.of(revision) || calendar.originMs,
  };
}
