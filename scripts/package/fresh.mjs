// The starting points of the install checks: a fresh clone, the tarballs, and free ports.
import { once } from "node:events";
import { cpSync, existsSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { Failure, step, userEnvironment } from "./steps.mjs";

const README_PORTS = [7401, 7402, 7403, 7501, 7502, 7503];

/** @throws {Failure} a port of the README is in use, so its commands would write to an unrelated cluster. */
export async function refuseBusyPorts() {
  for (const port of README_PORTS) {
    const server = createServer().listen(port, "127.0.0.1");
    await once(server, "listening").catch(() => {
      throw new Failure(
        `port ${port} is in use, and the README's commands need it: stop \`npm start\` first`,
      );
    });
    await once(server.close(), "close");
  }
}

/** Copies the files that a clone would have, including uncommitted changes. Resolves with `to`. */
export async function copyCheckout(to) {
  const listed = await step(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]);
  for (const file of listed.split("\0").filter(existsSync))
    cpSync(file, join(to, file), { verbatimSymlinks: true });
  return to;
}

/** Copies the checkout to `cwd` and commits it to a new repository. Resolves with `cwd`. */
export async function repositoryIn(cwd) {
  await copyCheckout(cwd);
  const git = ["git", "-c", "user.name=check", "-c", "user.email=check@localhost"];
  await step([...git, "init"], { cwd });
  await step([...git, "add", "--all"], { cwd });
  await step([...git, "commit", "--no-gpg-sign", "--no-verify", "--message", "As checked"], { cwd });
  return cwd;
}

/** Runs `npm run pack`, and resolves with the paths of the tarballs. The tarball of `raftkv` is first. */
export async function packInto(folder) {
  const printed = await step(["npm", "run", "pack", "--", folder], { env: userEnvironment() });
  return printed.match(/^\/.*\.tgz$/gm);
}
