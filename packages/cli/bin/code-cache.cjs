// Keeps V8's compiled code in the user's cache directory. The cache only saves time, so every failure is ignored.
"use strict";
const { isAscii } = require("node:buffer");
const fs = require("node:fs");
const paths = require("node:path");
const { Script } = require("node:vm");
const { crc32 } = require("node:zlib");

/** A file is a CRC-32 of the source and the code, followed by the code. V8 itself checks only the source's length. */
const CHECKSUM_BYTES = 4;
/** Older files are deleted, since they may belong to a removed installation. A file that is needed is written again. */
const AGE_MS_MAX = 30 * 24 * 3600_000;
const WRITABLE_BY_OTHERS = 0o022;
const STICKY = 0o1000;

/** Checks that only this user can change the file or directory. */
function isPrivate(/** @type {fs.Stats} */ { uid, mode }) {
  return uid === process.geteuid?.() && (mode & WRITABLE_BY_OTHERS) === 0;
}

/** Checks that no other user, except root, can replace an entry of ours in `directory` or in one of its parents. */
function isTrustedPath(/** @type {string} */ directory) {
  const { uid, mode } = fs.lstatSync(directory);
  if (uid !== 0 && uid !== process.geteuid?.()) return false;
  if ((mode & WRITABLE_BY_OTHERS) !== 0 && (mode & STICKY) === 0) return false;
  return paths.dirname(directory) === directory || isTrustedPath(paths.dirname(directory));
}

/** Returns the real path of a directory, and creates it if necessary. Throws if another user could replace it. */
function ensureDirectory(/** @type {string} */ path) {
  const parent = fs.realpathSync.native(paths.dirname(path));
  // This check also keeps `sudo -E raftkv` from leaving a directory of root's in the user's home.
  if (!isTrustedPath(parent)) throw new Error(`other users can write to ${parent}`);
  if (!fs.existsSync(path)) fs.mkdirSync(path, { recursive: true, mode: 0o700 });
  return paths.join(parent, paths.basename(path));
}

/** Returns the cache directory, or null if there is none that only this user can write to. */
function findDirectory(/** @type {NodeJS.ProcessEnv} */ env) {
  const { HOME = "", XDG_CACHE_HOME = "", NODE_DISABLE_COMPILE_CACHE = "" } = env;
  const base = paths.isAbsolute(XDG_CACHE_HOME) ? XDG_CACHE_HOME : paths.join(HOME, ".cache");
  if (NODE_DISABLE_COMPILE_CACHE !== "" || !paths.isAbsolute(base)) return null;
  try {
    if (!fs.existsSync(base)) ensureDirectory(base);
    const directory = ensureDirectory(paths.join(base, "raftkv"));
    const stats = fs.lstatSync(directory);
    return stats.isDirectory() && isPrivate(stats) ? directory : null;
  } catch {
    return null;
  }
}

/** Returns the code in the file, or undefined if it is missing, damaged, not private or made from another source. */
function readCode(/** @type {string} */ path, /** @type {number} */ sourceChecksum) {
  try {
    const stats = fs.lstatSync(path);
    if (!stats.isFile() || !isPrivate(stats)) return undefined;
    const bytes = fs.readFileSync(path);
    const code = bytes.subarray(CHECKSUM_BYTES);
    return bytes.readUInt32LE(0) === crc32(code, sourceChecksum) ? code : undefined;
  } catch {
    return undefined;
  }
}

/** Replaces the file atomically, so concurrent writers are harmless. The checksum makes an fsync unnecessary. */
function writeCode(
  /** @type {string} */ path,
  /** @type {number} */ sourceChecksum,
  /** @type {Buffer} */ code,
) {
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt32LE(crc32(code, sourceChecksum));
  const temporary = `${path}.${process.pid}`;
  try {
    fs.writeFileSync(temporary, Buffer.concat([checksum, code]), { flag: "wx", mode: 0o600 });
    fs.renameSync(temporary, path);
  } finally {
    fs.rmSync(temporary, { force: true });
  }
}

function deleteOldFiles(/** @type {string} */ directory) {
  for (const name of fs.readdirSync(directory).filter((entry) => entry.includes(".v8"))) {
    const path = paths.join(directory, name);
    if (Date.now() - fs.lstatSync(path).mtimeMs > AGE_MS_MAX) fs.unlinkSync(path);
  }
}

exports.CodeCache = class CodeCache {
  #directory;
  #prefix;
  /** @type {{ path: string, checksum: number, script: Script }[]} */
  #unsaved = [];

  /** Caches with different values of `key` use different files. */
  constructor(/** @type {NodeJS.ProcessEnv} */ env, /** @type {string} */ key) {
    this.#directory = findDirectory(env);
    // V8 rejects code from another version or other flags. Separate files keep such processes from evicting each other.
    const engine = [process.version, process.arch, ...process.execArgv, env.NODE_OPTIONS];
    this.#prefix = crc32(`${key} ${engine.join(" ")}`).toString(16);
  }

  /** Compiles `source`, using the cached code if there is any. */
  compile(/** @type {Buffer} */ source, /** @type {string} */ filename) {
    const text = source.toString(isAscii(source) ? "latin1" : "utf8");
    if (this.#directory === null) return new Script(text, { filename });
    // A chunk's name ends with its hash. Leaving that out lets a new build overwrite the files of the old one.
    const name = paths.basename(filename).replace(/(?:\.[\w-]{8})?\.cjs$/, "");
    const path = paths.join(this.#directory, `${this.#prefix}.${name}.v8`);
    const checksum = crc32(source);
    const script = new Script(text, { filename, cachedData: readCode(path, checksum) });
    if (script.cachedDataRejected !== false) this.#unsaved.push({ path, checksum, script });
    return script;
  }

  /** Saves the scripts that were not in the cache, with all functions that have been compiled since. */
  save() {
    if (this.#directory === null || this.#unsaved.length === 0) return;
    try {
      for (const { path, checksum, script } of this.#unsaved.splice(0))
        writeCode(path, checksum, script.createCachedData());
      deleteOldFiles(this.#directory);
    } catch {
      // The disk may be full or read-only.
    }
  }
};
