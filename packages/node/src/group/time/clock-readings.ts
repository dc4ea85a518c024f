import { CLOCK_TOLERANCE_MS } from "@raftkv/fsm";
import type { Configuration, ServerId } from "raft-ts";

/** A member's wall clock minus the leader's monotonic clock. Because of network delay, only a range is known. */
export interface ClockReading {
  readonly lowMs: number;
  readonly highMs: number;
}

export type ClockReadings = ReadonlyMap<ServerId, ClockReading>;
export type Voters = Pick<Configuration, "voters" | "outgoing">;

/**
 * Returns a clock offset (as in `ClockReading`) that matches the readings of a majority of voters, or null (F11). Joint
 * consensus needs a majority of both the old and the new voters. `ownMs` is the leader's own offset.
 */
export function agreedOffset(
  readings: ClockReadings,
  { outgoing, voters }: Voters,
  ownMs: number,
): number | null {
  const offsets = [...voters, ...outgoing].flatMap((voter) => readings.get(voter)?.lowMs ?? []);
  // Try the leader's own clock first, then the others from earliest to latest. Data is deleted by its age, so a time
  // that is too early is the safer error.
  for (const offsetMs of [ownMs, ...offsets.sort((a, b) => a - b)]) {
    const agrees = (voter: ServerId): boolean => {
      const reading = readings.get(voter);
      return reading !== undefined && !isOff(reading, offsetMs);
    };
    const isMajority = (half: readonly ServerId[]): boolean => 2 * half.filter(agrees).length > half.length;
    if (isMajority(voters) && (outgoing.length === 0 || isMajority(outgoing))) return offsetMs;
  }
  return null;
}

export function isOff(reading: ClockReading, offsetMs: number): boolean {
  return Math.abs(errorOf(reading, offsetMs)) > CLOCK_TOLERANCE_MS;
}

/** Returns the distance from `offsetMs` to the reading's range: positive if the clock is ahead, negative if behind. */
export function errorOf({ highMs, lowMs }: ClockReading, offsetMs: number): number {
  return Math.max(0, lowMs - offsetMs) + Math.min(0, highMs - offsetMs);
}

/** Returns text such as "3 s ahead of" or "365 days behind". */
export function describeError(errorMs: number): string {
  const seconds = Math.abs(errorMs) / 1000;
  const units = [
    [86_400, "days"],
    [3_600, "h"],
    [60, "min"],
  ] as const;
  const [size, unit] = units.find(([each]) => seconds >= 2 * each) ?? [1, "s"];
  return `${Math.round(seconds / size)} ${unit} ${errorMs > 0 ? "ahead of" : "behind"}`;
}
