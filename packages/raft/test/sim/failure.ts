/** A violation found by the simulator. `what` names the rule, and lets the shrinker recognize the same bug. */
export class SimulationFailure extends Error {
  override readonly name = "SimulationFailure";
  readonly what: string;

  constructor(what: string, details: string) {
    super(details === "" ? what : `${what}: ${details}`);
    this.what = what;
  }
}

export function check(condition: boolean, what: string, details: () => string): asserts condition {
  if (!condition) throw new SimulationFailure(what, details());
}
