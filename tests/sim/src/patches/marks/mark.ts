/** A place in a rare branch of the product. */
export interface Mark {
  readonly name: string;
  /** The path below `packages`. */
  readonly file: string;
  /** The beginning of a statement in a block. The mark is placed before it. */
  readonly before: string;
  /** The mark counts only if this expression is true there. */
  readonly when?: string;
}
