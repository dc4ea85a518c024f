// Three node processes from `raftkv setup`, with TLS. They back up to a local S3 server and restore from it.
import { randomBytes } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, closeWithTest, temporaryDirectory } from "@raftkv/kit";
import { startS3Server } from "@raftkv/kit/harness/s3-server";
import { freePorts } from "@raftkv/node";
import type { NodeStatus } from "@raftkv/node";
import { raftkv } from "./captured.js";
import { startCommand } from "./process.js";
import type { CommandProcess } from "./process.js";

export const NAMES = ["n1", "n2", "n3"];
const ROOT_CLIENT_DIR = "raftkv-setup/clients/root";

export type S3BackedCluster = Awaited<ReturnType<typeof setUpS3BackedCluster>>;

/** Starts the S3 server and runs `raftkv setup`, but starts no node. Everything is closed with the test. */
export async function setUpS3BackedCluster() {
  const s3 = await startS3Server();
  const cwd = temporaryDirectory({ disk: true });
  const ports = await freePorts(2 * NAMES.length);
  const members = NAMES.map((name, at) => ({ name, clientPort: ports[2 * at], peerPort: ports[2 * at + 1] }));
  const backupKey = randomBytes(32).toString("hex");
  writeFileSync(join(cwd, "test.key"), backupKey);
  const env = {
    ...s3.env,
    RAFTKV_BACKUP_TO: s3.url,
    RAFTKV_BACKUP_KEY_FILE: join(cwd, "test.key"),
    RAFTKV_AUTO_RESTORE: "true",
  };
  const commandOutputs: string[] = [];
  const everStarted: CommandProcess[] = [];
  const running = new Map<string, CommandProcess>();
  const folderOf = (name: string): string => join(cwd, "raftkv-setup/nodes", name);

  /** Runs a command as root and returns its stdout. Throws if it fails. */
  async function run(...args: string[]): Promise<string> {
    const { code, err, out } = await raftkv(args, {
      cwd,
      env: { ...env, RAFTKV_CLIENT_DIR: ROOT_CLIENT_DIR },
    });
    commandOutputs.push(out.toString(), err);
    if (code !== 0) throw new Error(err);
    return out.toString();
  }

  function start(name: string, moreEnv: Readonly<Record<string, string>> = {}): CommandProcess {
    const config = join(folderOf(name), "raftkv.yaml");
    const node = startCommand(["node", "start", "--config", config], cwd, { ...env, ...moreEnv });
    running.set(name, node);
    everStarted.push(node);
    return node;
  }

  async function kill(...names: string[]): Promise<void> {
    for (const name of names) running.get(name)?.child.kill("SIGKILL");
    for (const name of names) await running.get(name)?.ended();
  }

  /** Connects with root's certificate, and as the user of `login` if there is one. */
  async function connectClient(login: { user?: string; password?: string } = {}): Promise<Client> {
    const pem = (name: string): Buffer => readFileSync(join(cwd, ROOT_CLIENT_DIR, `${name}.pem`));
    const endpoints = members.map(({ clientPort }) => `https://127.0.0.1:${clientPort}`);
    const tls = { ca: pem("ca"), cert: pem("cert"), key: pem("key") };
    return closeWithTest(await connect({ endpoints, tls, timeoutMs: PATIENCE_MS, ...login }));
  }

  async function backedUpRevision(): Promise<number> {
    const rows = JSON.parse(await run("status", "--json")) as NodeStatus[];
    return Math.max(...rows.map(({ backup }) => backup?.revision ?? 0));
  }

  closeWithTest({ close: () => kill(...NAMES).then(() => rmSync(cwd, { recursive: true })) });
  const places = members.map(
    ({ name, clientPort, peerPort }) => `${name}=127.0.0.1:${clientPort}:${peerPort}`,
  );
  await run("setup", ...places);
  return {
    backupUrl: s3.url,
    secrets: [backupKey, s3.env["AWS_SECRET_ACCESS_KEY"]],
    run,
    start,
    kill,
    folderOf,
    connect: connectClient,
    backedUpRevision,
    /** Returns the cluster id of each "has formed" line that a node has logged, the earliest process first. */
    formedClusterIds: (): string[] =>
      everStarted.flatMap((node) => node.output().match(/(?<="clusterId":")\w+(?=.*has formed)/g) ?? []),
    everythingPrinted: (): string => [...commandOutputs, ...everStarted.map((node) => node.output())].join(),
  };
}
