// The rule by which several contenders share a lock (C32). An entry's value says how many holders it allows.
import { asBuffer } from "../base/key-value-forms.js";
import type { KeyValue } from "../model/key-value.js";

const NUMBERED = /^raftkv-holders=([1-9]\d*|Infinity)$/;

export interface Contender {
  readonly key: Uint8Array;
  readonly createRevision: number;
  readonly holders: number;
}

/** Returns the value of a lock's entry. It is no JSON, so that listings of JSON values leave the entry out. */
export function valueFor(holders: number): string {
  return holders === 1 ? "" : `raftkv-holders=${holders}`;
}

/** Reads how many holders an entry allows. Any other value, such as an election's or an older client's, means 1. */
export function holdersIn(value: Uint8Array): number {
  return Number(NUMBERED.exec(asBuffer(value).toString())?.[1] ?? 1);
}

export function toContender({ createRevision, key, value }: KeyValue<Uint8Array>): Contender {
  return { key, createRevision, holders: holdersIn(value) };
}

export function leastHolders(ahead: readonly Contender[], own: number): number {
  return ahead.reduce((least, { holders }) => Math.min(least, holders), own);
}

/** Returns whether a contender that allows `own` holders must wait behind these entries, whatever else is ahead. */
export function mustWaitBehind(ahead: readonly Contender[], own: number): boolean {
  return ahead.length >= leastHolders(ahead, own);
}

/**
 * Returns a few entries that suffice to keep the contender waiting, or none if it may hold the lock. They are nearly
 * twice as many as needed, so that a waiter need not search again after each release. `ahead` is youngest first.
 */
export function blockersAmong(ahead: readonly Contender[], own: number): Contender[] {
  if (!mustWaitBehind(ahead, own)) return [];
  const least = leastHolders(ahead, own);
  const strictest = least === own ? ahead[0] : ahead.find(({ holders }) => holders === least);
  return [strictest as Contender, ...ahead.filter((one) => one !== strictest).slice(0, 2 * least - 2)];
}

/** Returns whether the contender holds the lock as soon as its only blocker has left. `ahead` is all that is ahead. */
export function hasLastBlocker(ahead: readonly Contender[], own: number): boolean {
  const [blocker, ...more] = blockersAmong(ahead, own);
  const others = ahead.filter((one) => one !== blocker);
  return blocker !== undefined && more.length === 0 && !mustWaitBehind(others, own);
}
