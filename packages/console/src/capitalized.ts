const ORDINARY_FIRST_WORD =
  /^(?:the|this|there|its?|no|an?|only|history|record|nothing|somebody|cannot)(?= )/;

/** A node's messages are lowercase clauses. One that may begin with a name keeps its spelling. */
export function capitalized(clause: string): string {
  return clause.replace(ORDINARY_FIRST_WORD, (word) => word.charAt(0).toUpperCase() + word.slice(1));
}
