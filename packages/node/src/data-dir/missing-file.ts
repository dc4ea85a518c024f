import { access, readdir } from "node:fs/promises";
import { basename, dirname } from "node:path";
import type { LogWriter } from "raft-ts";
import { recordPath } from "./identity.js";

/** Returns a deleted file that a running node does without, but that its next start needs, or null (W16). */
export async function missingFile(dataDir: string, log: LogWriter): Promise<string | null> {
  const needed = (): string[] => [recordPath(dataDir), ...log.neededPaths];
  const paths = needed();
  // One listing covers all segments. A call for each would wait for a turn of a busy event loop each time.
  const listed = new Set(await readdir(dirname(paths.at(-1) ?? dataDir)).catch(() => []));
  for (const path of paths.filter((one) => !listed.has(basename(one)))) {
    const error = await access(path).catch((cause: NodeJS.ErrnoException) => cause);
    // The file must still be needed, because the log may have compacted a segment meanwhile.
    if (error?.code === "ENOENT" && needed().includes(path)) return path;
  }
  return null;
}
