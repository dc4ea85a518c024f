import { readlink, realpath, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";

/** Returns the file that a path leads to, which a rename must replace in place of a link. It need not exist yet. */
export async function linkTarget(path: string): Promise<string> {
  try {
    // `stat` comes first, because it lets Linux refuse another user's link in a folder such as /tmp. `realpath` does not.
    await stat(path);
    return await realpath(path);
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === "ENOENT";
    const next = isMissing ? await readlink(path).catch(() => null) : null;
    return next === null ? path : linkTarget(resolve(await realpath(dirname(path)), next));
  }
}
