// For `npm install --global git+URL`, npm runs a second `npm install` in its temporary clone, which is also global. The
// second npm installs no dependencies. Instead it links the clone to the folder where the first npm will unpack raftkv.
//
// This destroys anything that the first npm has already unpacked there. package.json therefore bundles one library,
// because npm unpacks a package with a bundle before its dependencies. The tarball of `npm run pack` bundles nothing.
import { existsSync, lstatSync, mkdirSync, realpathSync, rmSync } from "node:fs";
import { basename, join } from "node:path";

/** Returns whether `folder` is npm's temporary clone of a git URL. */
export function isCloneOfNpm(folder) {
  return /^git-clone\w{6}$|^git-clone-[0-9a-f]{8}$/.test(basename(folder));
}

/** Replaces the global link to the clone with an empty folder. Other links, such as that of `npm link`, are kept. */
export function removeLinkToClone(clone, globalPrefix) {
  if (globalPrefix === undefined || !isCloneOfNpm(clone)) return;
  const place = join(globalPrefix, "lib", "node_modules", "raftkv");
  if (!existsSync(place) || !lstatSync(place).isSymbolicLink()) return;
  if (realpathSync(place) !== realpathSync(clone)) return;
  rmSync(place);
  mkdirSync(place);
}
