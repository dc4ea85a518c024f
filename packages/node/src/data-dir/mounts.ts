import { readFileSync, readlinkSync, realpathSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";

/** Linux gives up on a path after so many symbolic links. */
const LINKS_MAX = 40;

/** The system's two lists as it writes them; each is empty where there is none, as the first is outside Linux. */
export interface MountTables {
  /** What is mounted, as this process sees it: proc_pid_mountinfo(5). */
  readonly mountinfo: string;
  /** What is to be mounted: fstab(5). */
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

/** Both lists write a space in a path as `\040`. */
function unescaped(field: string): string {
  return field.replaceAll(/\\([0-7]{3})/g, (_all, octal: string) =>
    String.fromCharCode(Number.parseInt(octal, 8)),
  );
}

/**
 * Every mount point, with the type of its file system. A directory that is bound onto itself is none: systemd's sandbox does that
 * to what a service may write to, whether a disk is there or not.
 */
export function mountedPoints({ mountinfo }: MountTables): ReadonlyMap<string, string> {
  const mounts = mountinfo
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => {
      const [id = "", parent = "", device = "", root = "", point = "", ...rest] = line.split(" ");
      const type = rest[rest.indexOf("-") + 1] ?? "";
      return { id, parent, device, root: unescaped(root), point: unescaped(point), type };
    });
  const byId = new Map(mounts.map((mount) => [mount.id, mount]));
  const real = mounts.filter(({ device, parent, point, root }) => {
    const below = byId.get(parent);
    return below?.device !== device || join(below.root, relative(below.point, point)) !== root;
  });
  return new Map(real.map(({ point, type }) => [point, type]));
}

/** The mount points that fstab names. */
export function listedPoints({ fstab }: MountTables): ReadonlySet<string> {
  const points = fstab.split("\n").flatMap((line) => {
    const [source = "", point = ""] = line.trim().split(/\s+/);
    return source.startsWith("#") || !point.startsWith("/") ? [] : [resolve(unescaped(point))];
  });
  return new Set(points);
}

/** The path without symbolic links, also where it is not there, and where a link leads onto a disk that is not. */
export function realPlace(path: string, linksLeft = LINKS_MAX): string {
  try {
    return realpathSync(path);
  } catch {
    if (dirname(path) === path) return path;
  }
  const place = join(realPlace(dirname(path), linksLeft), basename(path));
  try {
    return linksLeft === 0 ? place : realPlace(resolve(dirname(place), readlinkSync(place)), linksLeft - 1);
  } catch {
    // It is no link.
    return place;
  }
}
