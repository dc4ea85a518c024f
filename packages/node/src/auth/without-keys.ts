/** Matches everything from the first quoted or hex key in a report to the last, since keys can contain quotes. */
const SHOWN_KEYS = /(?:"|\b0x[\da-f]+)(?:.*(?:"|\b0x[\da-f]+))?/s;

/** Removes the keys from an error report, for clients that may lack permission to read them (A3). */
export function withoutKeys(report: string): string {
  return report.replace(SHOWN_KEYS, "(see the node's log)");
}
