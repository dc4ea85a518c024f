/**
 * An error report shows a stored key in quotes or in hex. A key may itself contain quotes, so its end cannot be found
 * reliably. The pattern therefore matches everything from the start of the first key to the end of the last.
 */
const SHOWN_KEYS = /(?:"|\b0x[\da-f]+)(?:.*(?:"|\b0x[\da-f]+))?/s;

/** Removes the keys from an error report, for clients that may lack permission to read them (A3). */
export function withoutKeys(report: string): string {
  return report.replace(SHOWN_KEYS, "(see the node's log)");
}
