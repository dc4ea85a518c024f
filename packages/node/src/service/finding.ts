/** Something that needs an operator. Text in backticks is a command. */
export interface Finding {
  readonly level: "warn" | "bad";
  /** The member concerned, and one or two words for its row. */
  readonly about: { readonly name: string; readonly word: string } | null;
  /** A clause that can follow "The cluster is serving, but". */
  readonly title: string;
  /** A lowercase clause. */
  readonly reason: string;
  readonly advice: string;
  /** Whether the reason would name a holder to root (A10). */
  readonly hasHolder?: true;
}
