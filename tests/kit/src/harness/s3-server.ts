// Runs a real S3 server on loopback, from the programs that the machine has.
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "@raftkv/node";
import { Client } from "minio";
import { atExit } from "../at-exit.js";
import { temporaryDirectory } from "../directory.js";
import { closeWithTest } from "../open-things.js";
import { until } from "../until.js";

export const S3_PROGRAMS = ["rclone", "weed"] as const;
export type S3Program = (typeof S3_PROGRAMS)[number];
export const NO_S3_SERVER = "put conda-forge's rclone or seaweedfs on the PATH";

const BUCKET = "backups";
const [ACCESS_KEY, SECRET_KEY] = ["RAFTKVTESTACCESSKEY", "raftkv-test-secret-key"];

export interface S3Server {
  /** A location below the prefix `shop` of an empty bucket. */
  readonly url: string;
  /** The credentials. */
  readonly env: Readonly<Record<string, string>>;
  /** Kills the server. */
  stop(): Promise<void>;
  /** Starts it again, with the same port and data. */
  start(): Promise<void>;
  close(): Promise<void>;
}

/** Returns the programs that are on the PATH, the one that starts fastest first. */
export function installedS3Programs(): S3Program[] {
  // An old rclone cannot serve S3, and prints the help of `serve` instead.
  return S3_PROGRAMS.filter((program) =>
    program === "weed"
      ? spawnSync(program, ["version"]).status === 0
      : spawnSync(program, ["serve", "s3", "--help"]).stdout?.includes("rclone serve s3"),
  );
}

/** Resolves once the server stores objects. It is closed with the test. */
export async function startS3Server(program = installedS3Programs()[0]): Promise<S3Server> {
  if (program === undefined) throw new Error(`no S3 server is installed: ${NO_S3_SERVER}`);
  const folder = temporaryDirectory();
  const ports = await freePorts(8);
  const endpoint = `http://127.0.0.1:${ports[0]}`;
  const args = (program === "rclone" ? rcloneArguments : weedArguments)(folder, ports);
  const url = `s3://${BUCKET}/shop?endpoint=${endpoint}`;
  const env = { AWS_ACCESS_KEY_ID: ACCESS_KEY, AWS_SECRET_ACCESS_KEY: SECRET_KEY };
  const probe = new Client({
    endPoint: "127.0.0.1",
    port: ports[0] ?? 0,
    useSSL: false,
    region: "us-east-1",
    accessKey: ACCESS_KEY,
    secretKey: SECRET_KEY,
    retryOptions: { disableRetry: true },
  });
  let stop = (): Promise<void> => Promise.resolve();

  const start = async (): Promise<void> => {
    await stop();
    // The server gets none of the user's configuration or credentials.
    const child = spawn(program, args, {
      cwd: folder,
      env: { PATH: process.env["PATH"], HOME: folder },
      stdio: ["ignore", "ignore", "pipe"],
    });
    let said = "";
    child.stderr.on("data", (chunk: Buffer) => (said = (said + chunk.toString()).slice(-2000)));
    const cancel = atExit(() => child.kill("SIGKILL"));
    const exited = once(child, "close").finally(cancel);
    stop = async () => {
      child.kill("SIGKILL");
      await exited;
    };
    await until(`${program} stores objects`, async () => {
      if (child.exitCode !== null) throw new Error(`${program} has exited: ${said}`);
      if (!(await probe.bucketExists(BUCKET))) await probe.makeBucket(BUCKET);
      // SeaweedFS takes small objects before its volumes are ready.
      await probe.putObject(BUCKET, "ready", Buffer.alloc(2 ** 20));
      await probe.removeObject(BUCKET, "ready");
      return true;
    });
  };

  const close = (): Promise<void> => stop().finally(() => rmSync(folder, { recursive: true, force: true }));
  const server = closeWithTest({ url, env, start, stop: () => stop(), close });
  await start();
  return server;
}

function rcloneArguments(folder: string, [port]: readonly number[]): string[] {
  const data = join(folder, "data");
  mkdirSync(join(data, BUCKET), { recursive: true });
  return ["serve", "s3", data, `--addr=127.0.0.1:${port}`, `--auth-key=${ACCESS_KEY},${SECRET_KEY}`];
}

function weedArguments(folder: string, ports: readonly number[]): string[] {
  const credentials = [{ accessKey: ACCESS_KEY, secretKey: SECRET_KEY }];
  const identities = [{ name: "tests", credentials, actions: ["Admin", "Read", "List", "Write"] }];
  writeFileSync(join(folder, "s3.json"), JSON.stringify({ identities }));
  const listeners = ["s3", "master", "volume", "filer"].flatMap((part) => [
    `${part}.port`,
    `${part}.port.grpc`,
  ]);
  return [
    "-logtostderr=true",
    "server",
    "-s3",
    "-master.telemetry=false",
    "-master.peers=none",
    "-ip=127.0.0.1",
    "-ip.bind=127.0.0.1",
    "-s3.port.iceberg=0",
    "-volume.max=100",
    "-volume.minFreeSpace=1MiB",
    "-master.volumeSizeLimitMB=256",
    `-dir=${folder}`,
    `-s3.config=${join(folder, "s3.json")}`,
    `-s3.localSocket=${join(folder, "s3.sock")}`,
    `-filer.localSocket=${join(folder, "filer.sock")}`,
    ...listeners.map((flag, at) => `-${flag}=${ports[at]}`),
  ];
}
