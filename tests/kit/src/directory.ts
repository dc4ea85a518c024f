import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { accessSync, constants, mkdtempSync, realpathSync, statfsSync } from "node:fs";
import type { StatsFs } from "node:fs";
import type { Socket } from "node:net";
import { freemem, tmpdir } from "node:os";
import { join } from "node:path";

const MEMORY = "/dev/shm";
/** The file system type that Linux reports for tmpfs. */
const TMPFS = 0x0102_1994;
/** Several tests run at once, and Docker's default of 64 MB is too small for even one. */
const ROOM_BYTES_MIN = 1024 ** 3;

let memoryPrefix: string | null = null;

/**
 * Creates a directory, which the caller removes. It is in memory if there is room, because syncs are free there. A test
 * needs `disk` if it checks durability, or if it runs a program from the directory (memory may be mounted noexec).
 */
export function temporaryDirectory({ disk = false }: { readonly disk?: boolean } = {}): string {
  if (!disk && hasRoomInMemory()) return mkdtempSync((memoryPrefix ??= guardedPrefix()));
  // Some systems keep /tmp in memory too, and macOS keeps it behind a symbolic link.
  const places = disk ? [tmpdir(), "/var/tmp"] : [];
  const place = places.find((path) => (writable(path)?.type ?? TMPFS) !== TMPFS) ?? tmpdir();
  return mkdtempSync(join(realpathSync(place), "raftkv-test-"));
}

function hasRoomInMemory(): boolean {
  const found = writable(MEMORY);
  if (found?.type !== TMPFS) return false;
  return Math.min(found.bavail * found.bsize, freemem(), process.availableMemory()) >= ROOM_BYTES_MIN;
}

function writable(path: string): StatsFs | null {
  try {
    accessSync(path, constants.W_OK | constants.X_OK);
    return statfsSync(path);
  } catch {
    return null;
  }
}

/**
 * Returns the path prefix for this process's directories in memory. A helper shell removes them when its input closes,
 * so the memory is freed even if this process gets SIGKILL.
 */
function guardedPrefix(): string {
  const prefix = join(realpathSync(MEMORY), `raftkv-test-${randomBytes(6).toString("hex")}-`);
  const guard = spawn("/bin/sh", ["-c", 'read -r line; PATH="$PATH:/bin"; rm -rf "$0"*', prefix], {
    cwd: "/",
    detached: true,
    stdio: ["pipe", "ignore", "ignore"],
  });
  guard.unref();
  (guard.stdin as Socket).unref();
  return prefix;
}
