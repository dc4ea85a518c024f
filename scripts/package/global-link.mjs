// For `npm install --global git+URL`, npm runs a second `npm install` in its temporary clone, and that one is global too.
// It installs no dependencies there. Instead it links the clone into the place where the first npm is about to unpack raftkv.
//
// Whatever the first npm has unpacked below that place is lost by then. That is why package.json bundles a library: npm unpacks
// a package with a bundle before its other dependencies. The tarball of `npm run pack` bundles nothing.
import { existsSync, lstatSync, mkdirSync, realpathSync, rmSync } from "node:fs";
import { basename, join } from "node:path";

/** Whether `folder` is the temporary clone that npm makes of a git URL. */
export function isCloneOfNpm(folder) {
  return basename(folder).startsWith("git-clone");
}

/** Puts an empty folder where that link is. A link to any other folder is one that somebody asked for, as by `npm link`. */
export function removeLinkToClone(clone, globalPrefix) {
  if (globalPrefix === undefined || !isCloneOfNpm(clone)) return;
  const place = join(globalPrefix, "lib", "node_modules", "raftkv");
  if (!existsSync(place) || !lstatSync(place).isSymbolicLink()) return;
  if (realpathSync(place) !== realpathSync(clone)) return;
  rmSync(place);
  mkdirSync(place);
}
