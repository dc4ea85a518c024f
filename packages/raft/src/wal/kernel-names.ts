// Linux keeps an open file's real path in memory, and changes it when the file is moved or unlinked (proc(5)). Reading
// it never waits for the disk, and is cheap enough for every write. It does not show a mount over the path (W16).
import { constants, readlinkSync } from "node:fs";
import { open, readlink } from "node:fs/promises";
import type { FileHandle } from "node:fs/promises";
import { dirname, normalize, resolve } from "node:path";

/** These flags open a symbolic link itself. Node.js has no name for the first, which is O_PATH (open(2)). */
const LINK_ITSELF = 0o10000000 | constants.O_NOFOLLOW;
/** Linux follows no more links in one path (path_resolution(7)). */
const LINKS_MAX = 40;

export interface KernelNames {
  /** Whether the file, and each symbolic link on the way to it, is where it was. If not, only the disk can tell. */
  areUnchanged(): boolean;
  close(): Promise<unknown>;
}

/** Notes the names of a file that has just been opened by this absolute path. */
export async function kernelNamesOf(fd: number, path: string): Promise<KernelNames> {
  const name = nameOf(fd);
  const links: FileHandle[] = [];
  async function holdLinks(at: string): Promise<boolean> {
    if (dirname(at) === at) return true;
    const target = await readlink(at).catch(() => null);
    if (target === null) return holdLinks(dirname(at));
    // The kernel follows a link before a ".." behind it, which `resolve` does not.
    if (normalize(target) !== target || links.length >= LINKS_MAX) return false;
    const link = await open(at, LINK_ITSELF);
    links.push(link);
    return (await holdLinks(resolve(dirname(nameOf(link.fd) ?? at), target))) && holdLinks(dirname(at));
  }
  const isKnown =
    name === path || (name !== null && (await holdLinks(path).catch(() => false)) && links.length > 0);
  const linkNames = links.map((link) => nameOf(link.fd));
  return {
    areUnchanged: () =>
      isKnown && nameOf(fd) === name && links.every((link, at) => nameOf(link.fd) === linkNames[at]),
    close: () => Promise.allSettled(links.map((link) => link.close())),
  };
}

function nameOf(fd: number): string | null {
  try {
    return readlinkSync(`/proc/self/fd/${fd}`);
  } catch {
    return null;
  }
}
