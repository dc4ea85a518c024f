import type { StruckFault } from "@raftkv/chaos";

/** The totals for one kind of fault. */
export interface Effect {
  readonly struck: number;
  readonly effective: number;
}

export type Effects = Readonly<Record<string, Effect>>;

/** Fewer faults than this could all miss by chance. For example, one partition in nine only separates two followers. */
const STRUCK_MIN = 3;

/** Returns the totals for each chosen kind, including kinds that a short run never reached. */
export function effectsOf(chosen: readonly string[], faults: readonly StruckFault[]): Effects {
  return Object.fromEntries(
    chosen.map((name): [string, Effect] => {
      const own = faults.filter(({ kind }) => kind === name);
      return [name, { struck: own.length, effective: own.filter(({ hadEffect }) => hadEffect).length }];
    }),
  );
}

/** Returns a finding for each kind of fault that never had an effect, since surviving it proves nothing. */
export function untested(effects: Effects): string[] {
  const kinds = Object.entries(effects);
  if (kinds.length > 0 && kinds.every(([, { struck }]) => struck === 0))
    return [`nothing was tested: the run was too short for ${kinds.map(([name]) => name).join(", ")}`];
  return kinds
    .filter(([, { effective, struck }]) => struck >= STRUCK_MIN && effective === 0)
    .map(([name, { struck }]) => `nothing was tested: ${name} had no effect, 0 of ${struck}`);
}

export function describeEffects(effects: Effects): string {
  const kinds = Object.entries(effects);
  const told = kinds.flatMap(([name, { effective, struck }]) =>
    struck === 0 ? [] : [`${name} ${effective} of ${struck}`],
  );
  const left = kinds.flatMap(([name, { struck }]) => (struck === 0 ? [name] : []));
  return (told.join(", ") || "none") + (left.length === 0 ? "" : `; no time for ${left.join(", ")}`);
}
