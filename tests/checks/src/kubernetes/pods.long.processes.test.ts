// Runs the arguments of the manifests in plain processes, for the cases that `npm run check deploy` lacks: names that
// resolve late and only to IPv6, and the Job that recovers. Each process has a mount namespace with the test's hosts file.
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { PATIENTLY, closeWithTest, httpGet, skipFor, temporaryDirectory, until } from "@raftkv/kit";
import { RAFTKV } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";
import { expect } from "chai";
import { NAMESPACE, memberTemplate, recoverJob } from "./manifests.js";
import type { PodTemplate } from "./manifests.js";

const PODS = ["raftkv-0", "raftkv-1", "raftkv-2"];
const DOMAIN = `members.${NAMESPACE}.svc`;
const HOSTS = PODS.map((pod) => `${pod}.${DOMAIN}`);
const PORTS = ["7401", "7501", "7601"];
const DNS_LAG_MS = 3_000;
const MOUNT = 'mount --bind hosts /etc/hosts; mount --bind nsswitch.conf /etc/nsswitch.conf; exec "$@"';
const WITH_OWN_NAMES = ["--map-root-user", "--mount", "sh", "-ec", MOUNT, "sh"];

describe("the pods of contrib/kubernetes", () => {
  let dir: string;
  let ports: readonly number[];

  before(async function () {
    dir = temporaryDirectory({ disk: true });
    ports = await freePorts(PODS.length * PORTS.length);
    writeFileSync(join(dir, "hosts"), "");
    writeFileSync(join(dir, "nsswitch.conf"), "hosts: files\n");
    const listens = [process.execPath, "-e", 'net.createServer().listen(0, "::1").unref()'];
    const { status } = spawnSync("unshare", [...WITH_OWN_NAMES, ...listens], { cwd: dir });
    skipFor(this, status === 0 ? null : "it needs a mount namespace and IPv6");
  });
  after(() => rmSync(dir, { recursive: true, force: true }));

  const portOf = (pod: string, port: string): number =>
    ports[PODS.indexOf(pod) * PORTS.length + PORTS.indexOf(port)] as number;

  /** The pods share one address and one file system, so each gets ports and a volume of its own. */
  const argsOf = (pod: string, { spec }: PodTemplate): string[] =>
    spec.containers[0].args.map((arg) =>
      arg
        .replaceAll("$(POD)", pod)
        .replaceAll(
          /(raftkv-\d)\.\$\(DOMAIN\):(\d+)/g,
          (_, name: string, port: string) => `${name}.${DOMAIN}:${portOf(name, port)}`,
        )
        .replace(/(?<=\[::\]:)\d+/, (port) => String(portOf(pod, port)))
        .replace("/etc/raftkv/", `${dir}/raftkv-setup/nodes/members/`)
        .replace("/etc/raftkv-backup/", `${dir}/raftkv-setup/`)
        .replace("/var/lib/raftkv/", `${dir}/${pod}/`),
    );

  function raftkv(words: readonly string[], more: NodeJS.ProcessEnv = {}) {
    const env = { PATH: process.env["PATH"], ...more };
    const child = spawn("unshare", [...WITH_OWN_NAMES, process.execPath, RAFTKV, ...words], {
      cwd: dir,
      env,
    });
    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += text));
    const ended = once(child, "close").then(() => output);
    const close = async (): Promise<void> => {
      child.kill();
      await ended;
    };
    closeWithTest({ close });
    return { ended, close, output: () => output };
  }

  const configMap = () => ({ RAFTKV_BACKUP_TO: join(dir, "backup") });
  const start = (pod: string) => raftkv(["node", "start", ...argsOf(pod, memberTemplate(pod))], configMap());
  const asRoot = (line: string): Promise<string> =>
    raftkv(`${line} ${PATIENTLY}`.split(" "), {
      RAFTKV_ENDPOINTS: `${HOSTS[0]}:${portOf("raftkv-0", "7401")}`,
      RAFTKV_CLIENT_DIR: "raftkv-setup/clients/root",
    }).ended;

  async function untilReady(pods: readonly ReturnType<typeof start>[]): Promise<void> {
    for (const [at, pod] of PODS.entries()) {
      await until(`${pod} is ready`, async () => {
        const answer = await httpGet(`[::1]:${portOf(pod, "7601")}`, "/reached").catch(() => null);
        if (answer?.ok !== true) throw new Error(pods[at]?.output());
        return true;
      });
    }
  }

  it("form a cluster on IPv6 although their names resolve late, and the Job recovers it from one volume", async () => {
    const setup = ["setup", `members=raftkv.${NAMESPACE}.svc`, "--backup-to", "s3://shop"];
    await raftkv([...setup, "--extra-hosts", HOSTS.join()]).ended;
    mkdirSync(join(dir, "backup"));
    const pods = PODS.map(start);
    await delay(DNS_LAG_MS);
    writeFileSync(join(dir, "hosts"), `::1 ${HOSTS.join(" ")}\n`);
    await untilReady(pods);
    await asRoot("kv put greeting hello");
    await until("the backup has begun", async () => (await asRoot("status")).includes("restorable up to"));

    await Promise.all(pods.map(({ close }) => close()));
    for (const lost of ["raftkv-0", "raftkv-2"]) rmSync(join(dir, lost), { recursive: true });
    const recover = ["recover", ...argsOf("raftkv-1", recoverJob("raftkv-1").spec.template)];
    expect(await raftkv(recover, configMap()).ended).to.contain("NOT_CONFIRMED");
    expect(await raftkv([...recover, "--yes"], configMap()).ended).to.contain("done");
    await untilReady(PODS.map(start));
    expect(await asRoot("kv get greeting")).to.equal("hello");
  });
});
