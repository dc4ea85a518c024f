// What a release had and this build has dropped on purpose. What the user docs showed has an upgrade step.

const SURVIVOR =
  "clusterId committedIndex dataDir lastIndex lastRevision lastTerm members name removed revision";
const NODE_ENTRIES = ["@raftkv/node", "@raftkv/etcd/node"];
const OPTIONS = "@raftkv/protocol/options";
const OF_OPTIONS = "isRefused warnOfFields warnOnce";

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
  "exports.txt": [
    [OPTIONS, OF_OPTIONS],
    [`${OPTIONS} functions`, OF_OPTIONS],
    ...NODE_ENTRIES.flatMap((entry) => [
      [entry, "forceNewCluster"],
      [`${entry} functions`, "forceNewCluster"],
    ]),
  ],
  "types.txt": [
    [OPTIONS, OF_OPTIONS],
    [`${OPTIONS} isRefused()`, "1 1.isMistake"],
    [`${OPTIONS} warnOfFields()`, "3"],
    [`${OPTIONS} warnOnce()`, "2 3"],
    ...NODE_ENTRIES.flatMap((entry) => [
      [entry, "ForcedCluster Survivor forceNewCluster"],
      [`${entry} ForcedCluster`, `${SURVIVOR} newClusterId`],
      [`${entry} Survivor`, SURVIVOR],
      [`${entry} forceNewCluster()`, "2"],
    ]),
  ],
};
