// A machine to throw away, for commands that add users and write to /etc: this one's root file system under an overlay, in a mount
// namespace of its own. What is written there stays in memory, and ends with the namespace. The network is this machine's.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { Failure, Skipped, step, userEnvironment } from "../package/steps.mjs";

/** The namespace lives until the standard input of this script is closed. */
const SET_UP = `
mount -t tmpfs -o mode=0755 raftkv "$1"
cd "$1"
mkdir upper work root
mount -t overlay raftkv -o lowerdir=/,upperdir=upper,workdir=work root
mount --rbind /proc root/proc
mount --rbind /dev root/dev
for file in /etc/hosts /etc/resolv.conf; do
  if [ -e "$file" ]; then cp --remove-destination "$file" "root$file"; fi
done
echo ready
read -r _ || true`;

/** Both recipes begin on a machine without raftkv, where every user can run Node.js. */
const CLEAN_UP = `
rm -rf /src /packed /tmp/raftkv /etc/raftkv /var/lib/raftkv /usr/local/bin/raftkv /usr/local/lib/node_modules/raftkv
sed --in-place /^raftkv:/d /etc/passwd /etc/shadow /etc/group /etc/gshadow || true
chmod a+x /root`;

/** The system says this when it lacks or forbids a namespace or an overlay. Every other complaint is a failure. */
const ABSENT =
  /^spawn unshare ENOENT$|^(?:unshare|mount): .*(?:not permitted|permission denied|not implemented|unknown filesystem type)/im;

/** Returns the error for a machine that could not be set up. */
export function setUpError(complaint) {
  return ABSENT.test(complaint)
    ? new Skipped(`it needs a mount namespace with an overlay: ${complaint}`)
    : new Failure(`the machine could not be set up: ${complaint}`);
}

/**
 * Calls `use` with a new machine: `line(commandLine, { cwd, user })` runs a command line there, with the variables `env`,
 * and `outside(path)` is the path by which we reach one of its files.
 * @throws {Skipped} this user or this kernel cannot make one.
 */
export async function withMachine(folder, use) {
  if (process.platform !== "linux" || process.getuid() !== 0) throw new Skipped("it needs root on Linux");
  const place = mkdtempSync(join(folder, "machine-"));
  const root = join(place, "root");
  const holder = spawn("unshare", ["--mount", "--propagation", "private", "sh", "-ec", SET_UP, "sh", place], {
    env: { ...process.env, LC_ALL: "C" },
  });
  let complaint = "";
  holder.stderr.on("data", (text) => (complaint += text));
  const closed = once(holder, "close").catch((error) => (complaint = error.message));
  const isReady = await Promise.race([
    once(holder.stdout, "data").then(() => true),
    closed.then(() => false),
  ]);
  if (!isReady) throw setUpError(complaint.trim());
  const { PATH, ...inherited } = userEnvironment();
  const machine = {
    env: {
      ...inherited,
      PATH: `/usr/local/bin:${PATH}:/usr/sbin:/sbin`,
      TMPDIR: "/tmp",
      npm_config_prefix: "/usr/local",
    },
    line: (commandLine, { cwd = "/", user = "root" } = {}) =>
      ["nsenter", `--target=${holder.pid}`, "--mount", "chroot", `--userspec=${user}`, root].concat(
        ["env", `--chdir=${cwd}`],
        commandLine,
      ),
    outside: (path) => join(`/proc/${holder.pid}/root`, root, path),
  };
  try {
    await step(machine.line(["sh", "-ec", CLEAN_UP]), { env: machine.env });
    return await use(machine);
  } finally {
    holder.stdin.end();
    await closed;
  }
}
