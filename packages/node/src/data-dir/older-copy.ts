import type { NodeRecord } from "./identity.js";

/** The data directory has less than a member remembers of this server, so it has forgotten votes or acknowledgements (R27). */
export class OlderCopyError extends Error {
  override readonly name = "OlderCopyError";
  readonly code = "OLDER_COPY";

  /** @param evidence who remembers what, and what is there. */
  constructor(dataDir: string, { members, name }: Pick<NodeRecord, "members" | "name">, evidence: string) {
    const { peer = "HOST:PORT", witness = false } = members.find((member) => member.name === name) ?? {};
    super(
      `${dataDir} is an older copy, or its disk has lost synced writes: ${evidence}. Replace the member: ` +
        `\`raftkv member remove ${name}\`, \`raftkv member add ${name} --peer ${peer}${witness ? " --witness" : ""}\`, ` +
        "then start it with an empty directory and --join. " +
        "If most members end so, run `raftkv admin force-new-cluster` on the one with the newest log",
    );
  }
}
