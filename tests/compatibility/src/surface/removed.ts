// What a release had and this build has dropped on purpose. What the user docs showed has an upgrade step.

/** The subjects and their words, by the file in `carried/` that records them. */
export const REMOVED: Readonly<Record<string, readonly (readonly string[])[]>> = {
  // These were never codes, but the end of a variable's name and a word of a message.
  "codes.txt": [["error codes", "CLUSTER_ID YAML"]],
  "commands.txt": [
    ["raftkv admin", "force-new-cluster"],
    [
      "raftkv admin force-new-cluster",
      "--data-dir= --help --help? --json --json? --version --version? --yes --yes? -h 0",
    ],
  ],
};
