// What a release had and this build has dropped on purpose. What the user docs showed has an upgrade step.

/** The subjects and their words, by the file in `carried/` that records them. */
export const REMOVED: Readonly<Record<string, readonly (readonly string[])[]>> = {
  // This was never a code, but the end of a variable's name.
  "codes.txt": [["error codes", "CLUSTER_ID"]],
  "commands.txt": [
    ["raftkv admin", "force-new-cluster"],
    [
      "raftkv admin force-new-cluster",
      "--data-dir= --help --help? --json --json? --version --version? --yes --yes? -h 0",
    ],
  ],
};
