import type { NodeRecord } from "./records/node-record.js";

/** A peer remembers a later state of this server than the data directory holds: votes or entries were lost (R27). */
export class StaleDiskError extends Error {
  override readonly name = "StaleDiskError";
  readonly code = "OLDER_COPY";

  constructor(dataDir: string, { members, name }: Pick<NodeRecord, "members" | "name">, evidence: string) {
    const { peer = "HOST:PORT", witness = false } = members.find((member) => member.name === name) ?? {};
    super(
      `${dataDir} is an older copy, or its disk has lost synced writes: ${evidence}. Replace the member: ` +
        `\`raftkv member remove ${name}\`, \`raftkv member add ${name} --peer ${peer}${witness ? " --witness" : ""}\`, ` +
        "then start it with an empty directory and --join. " +
        "If most members fail with this error, run `raftkv recover` on the one with the newest log. " +
        "If the member has moved, and this is its old machine, only wipe this directory",
    );
  }
}
