// A stand-in for a container engine, made of Linux namespaces. It must run under `unshare` with `OWN_NAMESPACES`,
// where no route leads to the host's networks, and all mounts, links and processes vanish at the end.
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT, contribText } from "./manifests.js";

/** The options of `unshare`. */
export const OWN_NAMESPACES = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];

/** These addresses are reserved for documentation (RFC 5737, 3849). The first of each family belongs to this process. */
const SUBNET = "192.0.2";
export const OWN_ADDRESS = `${SUBNET}.1`;
const SUBNET_V6 = "2001:db8:";
const OWN_ADDRESS_V6 = `${SUBNET_V6}:1`;
/** The hosts file keeps its size, so that an update is one write and no reader sees an empty file. */
const HOSTS_BYTES = 2048;

/** Sets up the bridge, and an image that has the host's programs and this checkout's build. */
const SET_UP = `
ip link set lo up
# Without an address of its own, the bridge takes one from a pod, and is unreachable for a while when that pod ends.
ip link add name hub address 02:00:00:00:00:01 type bridge
ip address add ${OWN_ADDRESS}/24 dev hub
ip address add ${OWN_ADDRESS_V6}/64 dev hub nodad
ip link set hub up
mount -t tmpfs run /run
mount --bind own-hosts /etc/hosts
cd image
mkdir -p dev etc opt/bin opt/raftkv/packages opt/raftkv/node_modules proc usr
touch dev/null etc/hosts opt/bin/node
echo "hosts: files dns" > etc/nsswitch.conf
mount --bind /dev/null dev/null
mount --bind -o ro /usr usr
for name in bin lib lib64 sbin; do
  if [ -L "/$name" ]; then cp -P "/$name" .; elif [ -d "/$name" ]; then mkdir "$name"; mount --bind -o ro "/$name" "$name"; fi
done
mount --bind -o ro ../hosts etc/hosts
mount --bind -o ro "$1" opt/bin/node
for name in packages node_modules; do mount --bind -o ro "$2/$name" "opt/raftkv/$name"; done`;

const DOCKERFILE = contribText("docker/Dockerfile");
const IMAGE = {
  entryPoint: JSON.parse(/^ENTRYPOINT (.*)$/m.exec(DOCKERFILE)?.[1] ?? "") as readonly string[],
  env: Object.fromEntries(
    [...DOCKERFILE.matchAll(/^ENV (\w+)=(\S+)$/gm)].map(([, name = "", value = ""]) => [name, value]),
  ),
};

/** Returns why containers cannot run on this machine, or null if they can. */
export function missingSandbox(): string | null {
  if (process.platform !== "linux" || process.getuid?.() !== 0) return "it needs root on Linux";
  const trial = "ip link add name hub type bridge; ip link add name one type veth; nsenter -V; setpriv -V";
  const args = [...OWN_NAMESPACES, "sh", "-ec", trial];
  const { error, status, stderr } = spawnSync("unshare", args, { encoding: "utf8" });
  if (status === 0) return null;
  return `it needs namespaces, iproute2 and util-linux: ${error?.message ?? stderr.trim()}`;
}

/** A network namespace on the bridge. */
export interface Link {
  readonly name: string;
  readonly address: string;
}

export interface RunOptions {
  readonly link: Link;
  /** Replaces the image's entry point. */
  readonly entryPoint?: readonly string[] | undefined;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly user: { readonly uid: number; readonly gid: number; readonly extraGid: number };
  readonly mounts: readonly {
    readonly source: string;
    readonly target: string;
    readonly readOnly: boolean;
  }[];
}

export interface Container {
  /** Resolves with the exit code, or with null after a signal. */
  readonly exited: Promise<number | null>;
  output(): string;
  signal(signal: NodeJS.Signals): void;
}

const quoted = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`;

export class Sandbox {
  readonly directory: string;
  readonly #addresses = new Map<string, readonly string[]>();
  #links = 0;

  /** @param ownNames The only names that this process can resolve. They lead to its own address. */
  constructor(directory: string, ownNames: readonly string[]) {
    this.directory = directory;
    mkdirSync(join(directory, "image"));
    writeFileSync(
      join(directory, "own-hosts"),
      `127.0.0.1 localhost\n${OWN_ADDRESS} ${ownNames.join(" ")}\n`,
    );
    writeFileSync(join(directory, "hosts"), "");
    execFileSync("sh", ["-ec", SET_UP, "sh", process.execPath, ROOT], { cwd: directory });
    symlinkSync("/opt/raftkv/packages/cli/bin/raftkv.cjs", join(directory, "image/opt/bin/raftkv"));
    this.publish("localhost", "127.0.0.1");
    for (const name of ownNames) this.publish(name, OWN_ADDRESS, OWN_ADDRESS_V6);
  }

  /** Makes `name` resolve to `addresses` in all containers. */
  publish(name: string, ...addresses: readonly string[]): void {
    this.#addresses.set(name, addresses);
    const lines = [...this.#addresses].flatMap(([host, all]) => all.map((at) => `${at} ${host}\n`)).join("");
    writeFileSync(join(this.directory, "hosts"), lines.padEnd(HOSTS_BYTES, "\n"), { flag: "r+" });
  }

  /** Creates a network namespace with one address, which was never used before. */
  attach(family: 4 | 6 = 4): Link {
    this.#links += 1;
    const name = `pod${this.#links}`;
    const address = `${family === 4 ? `${SUBNET}.` : `${SUBNET_V6}:`}${this.#links + 1}`;
    const script = `
      ip netns add ${name}
      ip link add name ${name} type veth peer name eth0 netns ${name}
      ip link set ${name} master hub up
      ip -n ${name} address add ${address}/${family === 4 ? "24" : "64 nodad"} dev eth0
      ip -n ${name} link set eth0 up
      ip -n ${name} link set lo up`;
    execFileSync("sh", ["-ec", script]);
    return { name, address };
  }

  /** Unplugs the namespace. Packets to its address get no answer from then on. */
  detach({ name }: Link): void {
    execFileSync("ip", ["link", "delete", name]);
  }

  /** Runs a command as process 1, on a read-only root without /tmp or a home directory. */
  run({ args, entryPoint = IMAGE.entryPoint, env, link, mounts, user }: RunOptions): Container {
    const image = join(this.directory, "image");
    for (const { target } of mounts) mkdirSync(join(image, target), { recursive: true });
    const variables = { PATH: "/opt/bin:/usr/bin:/bin", HOME: "/home/node", ...IMAGE.env, ...env };
    const assignments = Object.entries(variables).map((pair) => pair.join("="));
    const ids = [`--reuid=${user.uid}`, `--regid=${user.gid}`, `--groups=${user.extraGid}`];
    const asUser = ["setpriv", "--no-new-privs", "--bounding-set=-all", ...ids];
    const steps = [
      ["mount", "--rbind", image, image],
      ["mount", "-o", "remount,bind,ro", image],
      ["mount", "-t", "proc", "proc", join(image, "proc")],
      ...mounts.map(({ readOnly, source, target }) =>
        ["mount", "--bind", "-o", readOnly ? "ro" : "rw"].concat(source, join(image, target)),
      ),
      ["exec", "chroot", image, ...asUser, "env", "-i", ...assignments, ...entryPoint, ...args],
    ];
    const script = steps.map((words) => words.map(quoted).join(" ")).join("\n");
    const child = spawn(
      "nsenter",
      [`--net=/run/netns/${link.name}`, "unshare", "--mount", "--pid", "--fork", "sh", "-ec", script],
      { stdio: ["ignore", "pipe", "pipe"] },
    );
    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += text));
    return {
      exited: once(child, "close").then(([code]) => code as number | null),
      output: () => output,
      signal(signal) {
        const first = Number(readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "utf8"));
        if (!(first > 0)) throw new Error(`the container is not running: ${output}`);
        process.kill(first, signal);
      },
    };
  }
}

/** Returns the container's output once it has succeeded. @throws {Error} the container failed. */
export async function outputOf(container: Container): Promise<string> {
  const code = await container.exited;
  if (code !== 0) throw new Error(`a container exited with ${code}:\n${container.output()}`);
  return container.output();
}
