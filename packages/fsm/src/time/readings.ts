// Decides what a wall-clock time means in a log whose clocks may have been wrong (F20). The history and the backup both
// ask here. Log time only stands still, so the true origin never falls: an origin that does proves a clock error.
import { CLOCK_TOLERANCE_MS } from "./calendar.js";

/** Two leaders' clocks may each be off by the tolerance, so a step of this size proves no error. */
export const CLOCK_NOISE_MS = 2 * CLOCK_TOLERANCE_MS;
/** An origin has returned to an earlier one if the rest of the jump is below this share, as after an election. */
const RETURN_SHARE = 0.1;
/** A clock that has only drifted is set back by no more than this. */
const CORRECTION_MS_MAX = 60_000;

/** Consecutive entries whose dates are their log times plus one origin. */
export interface Era {
  readonly originMs: number;
  /** The log times of the first and the last entry. They are -Infinity for an era whose entries are gone. */
  readonly fromMs: number;
  readonly toMs: number;
  /** Whether the era is known to continue the term of the one before it, so that no downtime lies between them. */
  readonly isInTerm: boolean;
}

/** One way to date the log. It gives the origin of the era at a position, and its dates do not go back. */
export type Reading = (era: number) => number;

/** Returns the positions of the eras that no other era contradicts. The last one is always among them. */
export function soundEras(origins: readonly number[]): number[] {
  const originOf = (era: number): number => origins[era] ?? -Infinity;
  const isBelow = (era: number, other: number): boolean => originOf(era) < originOf(other) - CLOCK_NOISE_MS;
  const sound: number[] = [];
  for (let era = 0; era < origins.length; era += 1) {
    // If the origin falls, the clocks were ahead before, or are behind from here on, or both. The error is taken to lie
    // between the two eras whose origins are closest.
    const fallen = era;
    const keptMin = sound.findLastIndex((one) => !isBelow(fallen, one)) + 1;
    const restOf = (from: number, to: number): number =>
      Math.max(CLOCK_NOISE_MS, originOf(to) - originOf(from));
    let best = { kept: keptMin, restMs: restOf(sound[keptMin - 1] ?? -1, fallen) };
    for (let kept = sound.length; kept > keptMin; kept -= 1) {
      const from = sound[kept - 1] as number;
      let back = origins.findIndex((_, one) => one > fallen && !isBelow(one, from));
      if (back === -1) continue;
      // A correction may overshoot.
      while (isBelow(back + 1, back) && !isBelow(back + 1, from)) back += 1;
      const restMs = restOf(from, back);
      if (restMs < Math.min(best.restMs, originOf(from) - originOf(fallen)))
        [best, era] = [{ kept, restMs }, back];
    }
    sound.length = best.kept;
    sound.push(era);
  }
  return sound;
}

/**
 * Returns every reading by which somebody may have meant `timeMs`, the likeliest first. A caller finds the last change
 * up to that time by each, and must refuse if they differ. There is only one while the clocks have been steady.
 */
export function readingsOf(eras: readonly Era[], timeMs: number): Reading[] {
  const at = (era: number): Era => eras[era] as Era;
  const earliest = eras.map(({ originMs }) => originMs);
  const sound = soundEras(earliest);
  const latest = [...earliest];
  const others: Reading[] = [];
  for (const [place, next] of sound.entries()) {
    const first = (sound[place - 1] ?? -1) + 1;
    const before = eras[first - 1];
    const after = at(next);
    if (first === next) {
      // The clocks have skipped this time without any downtime, so they were wrong before or after their jump.
      const originMs = timeMs - after.fromMs;
      if (before === undefined || !after.isInTerm) continue;
      if (originMs > before.originMs + CLOCK_TOLERANCE_MS && originMs < after.originMs - CLOCK_TOLERANCE_MS)
        others.push(
          (era) => Math.min(earliest[era] as number, before.originMs),
          () => after.originMs,
        );
      continue;
    }
    // The true origins of the wrong eras lie between those of their sound neighbours.
    const wrong = eras.slice(first, next);
    const errorMs = at(next - 1).originMs - after.originMs;
    const restMs = after.originMs - (before?.originMs ?? -Infinity);
    // A small correction has not undone a much larger rise before it, which was therefore downtime.
    const followsDowntime = !at(first).isInTerm && errorMs > 0 && errorMs < restMs * RETURN_SHARE;
    for (const [offset, { originMs }] of wrong.entries()) {
      const isNearlyRight = followsDowntime && Math.abs(originMs - after.originMs) <= CORRECTION_MS_MAX;
      const lowestMs = before === undefined || isNearlyRight ? originMs - errorMs : -Infinity;
      earliest[first + offset] = Math.min(Math.max(before?.originMs ?? -Infinity, lowestMs), after.originMs);
    }
    latest.fill(after.originMs, first, next);

    // The time may also have been read from the wrong clocks. If they have not returned, they may have been right.
    const hasReturned = restMs <= Math.max(CLOCK_NOISE_MS, Math.abs(errorMs) * RETURN_SHARE);
    const shown = wrong
      .flatMap(({ fromMs, originMs, toMs }) => [fromMs + originMs, toMs + originMs])
      .filter(Number.isFinite);
    const fromMs = hasReturned ? Math.min(...shown) : -Infinity;
    const toMs = Math.max(...shown);
    const wasShown = timeMs >= fromMs - CLOCK_TOLERANCE_MS && timeMs <= toMs + CLOCK_TOLERANCE_MS;
    const end = at(eras.length - 1);
    const mayEndBehind =
      !hasReturned && end.toMs - after.fromMs < errorMs && timeMs > end.toMs + end.originMs;
    if (wasShown || mayEndBehind)
      others.push((era) =>
        era < first
          ? Math.min(earliest[era] as number, at(first).originMs)
          : at(Math.min(era, next - 1)).originMs,
      );
  }
  const bounds = sound.length === eras.length ? [latest] : [latest, earliest];
  return [...bounds.map((origins) => (era: number) => origins[era] as number), ...others];
}

/** Explains why a time is refused. */
export function ambiguityText(revisions: readonly number[]): string {
  const candidates = [...new Set(revisions)].sort((a, b) => a - b).join(" or ");
  return `the cluster's clocks have jumped, so that time may mean revision ${candidates}: name the revision`;
}
