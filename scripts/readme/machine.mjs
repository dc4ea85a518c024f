// A disposable machine for commands that add users and write to /etc. It is an overlay of the host's root file system
// in a private mount namespace. Writes stay in memory and vanish with the namespace. The network is the host's.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { Failure, Skipped, step, userEnvironment } from "../package/steps.mjs";

/** The machine sees the current directory at this path, read-only. */
export const CHECKOUT = "/mnt/raftkv-checkout";

/** The namespace lives until the standard input of this script is closed. */
const SET_UP = `
mount -t tmpfs -o mode=0755 raftkv "$1"
cd "$1"
mkdir upper work root
mount -t overlay raftkv -o lowerdir=/,upperdir=upper,workdir=work root
mount --rbind /proc root/proc
mount --rbind /dev root/dev
mkdir -p root${CHECKOUT}
mount --bind -o ro "$2" root${CHECKOUT}
for file in /etc/hosts /etc/resolv.conf; do
  if [ -e "$file" ]; then cp --remove-destination "$file" "root$file"; fi
done
echo ready
read -r _ || true`;

/** The guides begin on a machine without raftkv, where every user can run Node.js. */
const CLEAN_UP = `
rm -rf /etc/raftkv /var/lib/raftkv /usr/local/bin/raftkv /usr/local/lib/node_modules/raftkv
sed --in-place /^raftkv:/d /etc/passwd /etc/shadow /etc/group /etc/gshadow || true
chmod a+x /root`;

/** These messages mean that the system lacks or forbids namespaces or overlays. Any other message is a failure. */
const ABSENT =
  /^spawn unshare ENOENT$|^(?:unshare|mount): .*(?:not permitted|permission denied|not implemented|unknown filesystem type)/im;

export function setUpError(complaint) {
  return ABSENT.test(complaint)
    ? new Skipped(`it needs a mount namespace with an overlay: ${complaint}`)
    : new Failure(`the machine could not be set up: ${complaint}`);
}

/**
 * Calls `use` with a new machine. `line(commandLine)` wraps a command so that it runs there, `env` is
 * the environment to give it, and `outside(path)` returns the host's path to one of the machine's files.
 * @throws {Skipped} this user or kernel cannot create the machine.
 */
export async function withMachine(folder, use) {
  if (process.platform !== "linux" || process.getuid() !== 0) throw new Skipped("it needs root on Linux");
  const place = mkdtempSync(join(folder, "machine-"));
  const root = join(place, "root");
  const setUp = ["sh", "-ec", SET_UP, "sh", place, process.cwd()];
  const holder = spawn("unshare", ["--mount", "--propagation", "private", ...setUp], {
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
    },
    line: (commandLine) => ["nsenter", `--target=${holder.pid}`, "--mount", "chroot", root, ...commandLine],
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
