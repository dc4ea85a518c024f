/** Asks for `count` jobs, drawn at random from the first `among`. Only the first `due` jobs may be taken at all. */
export interface Choice {
  readonly count: number;
  readonly among: number;
  readonly due: number;
}
