// This is the only module that loads the file lock's addon, so it also decides on which platforms a log can be written.
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";

// A CommonJS bundle has no URL, but it has a file name.
const require = createRequire(import.meta.url ?? __filename);

/** The binding of fs-native-extensions 1.5.1. A length of 0 means the whole file, and a conflict throws EAGAIN. */
interface Addon {
  tryLock(fd: number, offset: number, length: number, isExclusive: boolean): void;
}

function unsupported(where: string, instead: string): Error {
  const message = `a node cannot run ${where}: run it ${instead}, and connect to it from here`;
  return Object.assign(new Error(message), { code: "UNSUPPORTED_PLATFORM" });
}

/** The package's own loader looks for a musl build on Alpine, and has none. The ordinary Linux build works there too. */
function loadAddon(): Addon {
  const machine = `${process.platform}-${process.arch}`;
  // A build's file tracer finds the package through this `require`.
  const { name } = require("fs-native-extensions/package.json") as { name: string };
  const file = join(dirname(require.resolve(`${name}/package.json`)), "prebuilds", machine, `${name}.node`);
  if (existsSync(file)) return require(file) as Addon;
  throw unsupported(`on ${machine}, for which its file lock has no build`, "on Linux with x64 or arm64");
}

const addon = loadAddon();

/** @throws UNSUPPORTED_PLATFORM where the addon loads, but a node would fail later with an obscure error. */
export function requireSupportedPlatform(): void {
  if (process.platform === "win32")
    throw unsupported("on Windows, which cannot sync a directory", "in WSL 2 or a Linux container");
  // The first call of the addon would end the process, because Deno lacks one of libuv's functions.
  if ("deno" in process.versions)
    throw unsupported("under Deno, which cannot lock its files", "with Node.js");
}

/**
 * Tries to lock the whole file, by default exclusively, and returns false on a conflict. Every release takes the same
 * lock: an open file description lock on Linux, and flock on macOS.
 */
export function tryLock(fd: number, { shared = false } = {}): boolean {
  requireSupportedPlatform();
  try {
    addon.tryLock(fd, 0, 0, !shared);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EAGAIN") return false;
    throw error;
  }
}
