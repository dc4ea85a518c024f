import type { ReportFault } from "../../report/run-report.js";

/** A fault that is over. */
export interface StruckFault extends ReportFault {
  /** Whether it met anything: a kill a process that ran, a partition a message on its way. */
  readonly hadEffect: boolean;
}

/** Of the faults of one kind. */
export interface Effect {
  readonly struck: number;
  readonly effective: number;
}

export type Effects = Readonly<Record<string, Effect>>;

/** One partition in nine parts two followers, which have little to say to each other: fewer faults than this may all have met nothing by chance. */
const STRUCK_MIN = 3;

/** By kind, also of one that never had its turn: a short run has no time for all. */
export function effectsOf(chosen: readonly string[], faults: readonly StruckFault[]): Effects {
  return Object.fromEntries(
    chosen.map((name): [string, Effect] => {
      const own = faults.filter(({ kind }) => kind === name);
      return [name, { struck: own.length, effective: own.filter(({ hadEffect }) => hadEffect).length }];
    }),
  );
}

/** What the run was to show, and cannot: any cluster stands a fault that harms nothing. */
export function untested(effects: Effects): string[] {
  const kinds = Object.entries(effects);
  if (kinds.length > 0 && kinds.every(([, { struck }]) => struck === 0))
    return [`nothing was tested: the run was too short for ${kinds.map(([name]) => name).join(", ")}`];
  return kinds
    .filter(([, { effective, struck }]) => struck >= STRUCK_MIN && effective === 0)
    .map(([name, { struck }]) => `nothing was tested: ${name} had no effect, 0 of ${struck}`);
}

export function describeEffects(effects: Effects): string {
  const told = Object.entries(effects).map(([name, { effective, struck }]) =>
    struck === 0 ? `${name} never had its turn` : `${name} ${effective} of ${struck}`,
  );
  return told.join(", ") || "none";
}
