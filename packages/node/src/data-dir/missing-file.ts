import { access } from "node:fs/promises";
import type { LogWriter } from "raft-ts";
import { recordPath } from "./identity.js";

/** Returns a deleted file that a running node does without, but that its next start needs, or null (W16). */
export async function missingFile(dataDir: string, log: LogWriter): Promise<string | null> {
  const needed = (): string[] => [recordPath(dataDir), ...log.neededPaths];
  for (const path of needed()) {
    const error = await access(path).catch((cause: NodeJS.ErrnoException) => cause);
    // The file must still be needed, because the log may have compacted a segment meanwhile.
    if (error?.code === "ENOENT" && needed().includes(path)) return path;
  }
  return null;
}
