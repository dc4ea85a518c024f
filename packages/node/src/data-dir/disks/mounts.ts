import { readFileSync, readlinkSync, realpathSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";

/** The most symbolic links that Linux follows in one path. */
const LINKS_MAX = 40;

/** The text of the system's mount tables. A table that does not exist, such as `mountinfo` on macOS, is "". */
export interface MountTables {
  /** The current mounts as this process sees them. See proc_pid_mountinfo(5). */
  readonly mountinfo: string;
  /** The configured mounts. See fstab(5). */
  readonly fstab: string;
}

export function readMountTables(): MountTables {
  return { mountinfo: textOf("/proc/self/mountinfo"), fstab: textOf("/etc/fstab") };
}

function textOf(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

/** Both tables use octal escapes in paths, such as `\040` for a space. */
function unescaped(field: string): string {
  return field.replaceAll(/\\([0-7]{3})/g, (_all, octal: string) =>
    String.fromCharCode(Number.parseInt(octal, 8)),
  );
}

function mountsIn(mountinfo: string) {
  return mountinfo
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => {
      const [id = "", parent = "", device = "", root = "", point = "", ...rest] = line.split(" ");
      const type = rest[rest.indexOf("-") + 1] ?? "";
      return { id, parent, device, root: unescaped(root), point: unescaped(point), type };
    });
}

/**
 * Names the file system and the place in it to which a path without symbolic links leads. Returns null if that is
 * unknown, as for an automount that is at rest.
 */
export function placeOf(path: string, mountinfo: string): string | null {
  // A mount hides those that lie deeper in its parent, so the walk takes the shortest mount point at each step.
  const above = mountsIn(mountinfo)
    .filter(({ point }) => point === "/" || `${path}/`.startsWith(`${point}/`))
    .sort((a, b) => a.point.length - b.point.length);
  let [mount] = above;
  for (
    let next = mount;
    next !== undefined;
    next = above.find(({ id, parent }) => parent === next?.id && id !== parent)
  )
    mount = next;
  if (mount === undefined || mount.type === "autofs") return null;
  return `${mount.device} ${join(mount.root, relative(mount.point, path))}`;
}

/**
 * Maps each mount point to its file system type. A directory that is bind-mounted onto itself is left out. The sandbox
 * of systemd creates such a mount for every writable directory of a service, even if no disk is mounted there.
 */
export function mountedPoints({ mountinfo }: MountTables): ReadonlyMap<string, string> {
  const mounts = mountsIn(mountinfo);
  const byId = new Map(mounts.map((mount) => [mount.id, mount]));
  const realMounts = mounts.filter(({ device, parent, point, root }) => {
    const parentMount = byId.get(parent);
    return (
      parentMount?.device !== device || join(parentMount.root, relative(parentMount.point, point)) !== root
    );
  });
  return new Map(realMounts.map(({ point, type }) => [point, type]));
}

export function listedPoints({ fstab }: MountTables): ReadonlySet<string> {
  const points = fstab.split("\n").flatMap((line) => {
    const [source = "", point = ""] = line.trim().split(/\s+/);
    return source.startsWith("#") || !point.startsWith("/") ? [] : [resolve(unescaped(point))];
  });
  return new Set(points);
}

/** Resolves symbolic links like `realpath`, but also works if the path or a link's target does not exist. */
export function resolveLinks(path: string, linksLeft = LINKS_MAX): string {
  try {
    return realpathSync(path);
  } catch {
    if (dirname(path) === path) return path;
  }
  const resolved = join(resolveLinks(dirname(path), linksLeft), basename(path));
  try {
    return linksLeft === 0
      ? resolved
      : resolveLinks(resolve(dirname(resolved), readlinkSync(resolved)), linksLeft - 1);
  } catch {
    // The path is not a symbolic link.
    return resolved;
  }
}
