/** Reports of damage and of differing replicas show a key in quotes or in hex. This goes from the first to the last, whatever the keys hold. */
const SHOWN_KEYS = /(?:"|\b0x[\da-f]+)(?:.*(?:"|\b0x[\da-f]+))?/s;

/** Words what is wrong with a node for somebody who may not be allowed to read its keys (A3). */
export function withoutKeys(report: string): string {
  return report.replace(SHOWN_KEYS, "(see the node's log)");
}
