// What the last release had and this build has dropped on purpose. What the user docs showed has an upgrade step.

/** The subjects and their words, by the file that records them, as in `"commands.txt": [["raftkv admin", "hash"]]`. */
export const REMOVED: Readonly<Record<string, readonly (readonly string[])[]>> = {
  // This code is the checker's, which has moved to tests/ and was never shipped.
  "codes.txt": [["error codes", "BAD_HISTORY"]],
};
