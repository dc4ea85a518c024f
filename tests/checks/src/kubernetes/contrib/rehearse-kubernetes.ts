// Plays the life of the StatefulSet in the sandbox: forming, an update, a lost volume, a backup and a restore.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, readdirSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { Kubelet } from "./kubelet.js";
import type { Pod } from "./kubelet.js";
import { NAMESPACE, backupTemplate, manifestOf, memberTemplate, restoreJob } from "./manifests.js";
import { Writer, forward } from "./one-address.js";
import type { Sandbox } from "./sandbox.js";
import { commandInManual, createSecrets } from "./secrets.js";
import type { ClientTls } from "./secrets.js";

export const SERVICE_HOST = `raftkv.${NAMESPACE}.svc`;
/** A new pod's name stays unknown, or leads to its old address, for this long. */
const DNS_LAG_MS = 3_000;
const CLIENT_TIMEOUT_MS = 20_000;
const WAIT = { limitMs: 120_000, everyMs: 100 };

export type Step = (title: string, work: () => Promise<string | void>) => Promise<void>;

/** A stand-in for the StatefulSet controller and for the cluster's DNS. */
class Members {
  readonly names: readonly string[];
  readonly pods = new Map<string, Pod>();
  readonly #domain: string;
  readonly #sandbox: Sandbox;
  readonly #kubelet: Kubelet;

  constructor(sandbox: Sandbox, kubelet: Kubelet) {
    const { podManagementPolicy, replicas, serviceName } = manifestOf("StatefulSet", "raftkv").spec;
    const { clusterIP, publishNotReadyAddresses } = manifestOf("Service", serviceName).spec;
    // This class starts all pods at once and publishes unready ones, which is right only with these values.
    assert.deepEqual([podManagementPolicy, clusterIP, publishNotReadyAddresses], ["Parallel", "None", true]);
    this.names = Array.from({ length: replicas }, (_, ordinal) => `raftkv-${ordinal}`);
    this.#domain = `${serviceName}.${NAMESPACE}.svc`;
    this.#sandbox = sandbox;
    this.#kubelet = kubelet;
  }

  /** Starts the pods with new addresses, and waits until they are ready. */
  async start(...names: readonly string[]): Promise<void> {
    for (const name of names) this.pods.set(name, this.#kubelet.start(name, memberTemplate(name)));
    await delay(DNS_LAG_MS);
    for (const name of names) this.#sandbox.publish(`${name}.${this.#domain}`, this.pod(name).address);
    const areReady = (): boolean => {
      for (const { failure } of this.pods.values()) assert.equal(failure, null);
      return names.every((name) => this.pod(name).isReady);
    };
    await until(`the readiness of ${names.join(", ")}`, areReady, WAIT);
  }

  async stop(name: string): Promise<void> {
    assert.equal(await this.pod(name).end("SIGTERM"), 0, `the exit code of ${name}`);
  }

  pod(name: string): Pod {
    return this.pods.get(name) ?? assert.fail(`there is no pod named ${name}`);
  }
}

export async function rehearseKubernetes(sandbox: Sandbox, step: Step): Promise<void> {
  const kubelet = new Kubelet(sandbox);
  const members = new Members(sandbox, kubelet);
  try {
    await play(kubelet, members, createSecrets(kubelet, sandbox.directory), step);
  } catch (error) {
    for (const [name, { output }] of members.pods) console.error(`--- ${name}\n${output.slice(-3000)}`);
    throw error;
  }
}

async function play(kubelet: Kubelet, members: Members, tls: ClientTls, step: Step): Promise<void> {
  const { ports, selector } = manifestOf("Service", "raftkv").spec;
  const [{ port, targetPort }] = ports;
  const service = await forward(port, () =>
    [...members.pods.values()]
      .filter((pod) => pod.isReady && pod.matches(selector))
      .map((pod) => ({ host: pod.address, port: pod.port(targetPort) })),
  );
  const open = (): Promise<Client> =>
    connect({ endpoints: [`${SERVICE_HOST}:${port}`], tls, timeoutMs: CLIENT_TIMEOUT_MS });
  /** Runs the command with a member's own variables, as `kubectl exec` does. */
  const status = async (): Promise<{ name: string; role: string; serverId: string }[]> => {
    const { metadata, spec } = memberTemplate("raftkv-0");
    const container = { ...spec.containers[0], command: ["raftkv"], args: ["status", "--json"] };
    return JSON.parse(
      await kubelet.runJob({ metadata, spec: { ...spec, containers: [container] } }, "raftkv-0"),
    );
  };

  await step("three pods form a cluster, although their names resolve late", async () => {
    await members.start(...members.names);
    kubelet.configMaps.set("raftkv", { RAFTKV_JOIN: "true" });
  });
  await step("the manual's command turns authentication on", async () => {
    // The backup's pod has root's certificate and a single address, as the operator does.
    const { metadata, spec } = backupTemplate();
    const container = { ...spec.containers[0], command: ["raftkv"], args: commandInManual("auth") };
    const output = await kubelet.runJob({ metadata, spec: { ...spec, containers: [container] } });
    assert.match(output, /authentication is on/);
  });
  const client = await open();
  const writer = new Writer(client);
  await step("a rolling restart gives each pod a new address", async () => {
    for (const name of members.names.toReversed()) {
      await writer.progress();
      await members.stop(name);
      await members.start(name);
    }
  });
  await step("the leader loses its volume, and is replaced", async () => {
    const lost = (await status()).find(({ role }) => role === "leader") ?? assert.fail("nobody leads");
    await members.pod(lost.name).end("SIGKILL");
    kubelet.loseVolume(`data-${lost.name}`);
    await members.start(lost.name);
    // An update would stop the next pod at this moment. Writes can continue only if the new member votes.
    const next = members.names.find((name) => name !== lost.name) as string;
    await members.stop(next);
    await writer.progress();
    await members.start(next);
    assert.notEqual((await status()).find(({ name }) => name === lost.name)?.serverId, lost.serverId);
  });
  await step("a client that reaches only the Service has lost nothing", async () => {
    await writer.stop();
    await writer.verify(client);
    return writer.summary;
  });

  let snapshot = "";
  await step("the CronJob saves and verifies a snapshot, and deletes the oldest", async () => {
    snapshot = await backUp(kubelet);
  });
  await step("the CronJob recovers from a full volume, and keeps the last good snapshot", () =>
    backUpOnFullVolume(kubelet, readFileSync(join(kubelet.volume("raftkv-backups"), snapshot))),
  );
  await step("the restore Job brings that snapshot back", async () => {
    await client.put(`written/after the backup`, "-1");
    await client.close();
    await Promise.all(members.names.map((name) => members.stop(name)));
    for (const name of members.names) await kubelet.runJob(restoreJob(name, snapshot).spec.template);
    await members.start(...members.names);
    const restored = await open();
    await writer.verify(restored);
    assert.equal((await restored.auth.status()).enabled, true);
    await restored.close();
  });
  await Promise.all(members.names.map((name) => members.stop(name)));
  service.close();
}

/** Runs the CronJob's pod on a new volume, and again on one with all its snapshots. Returns the newest one's name. */
async function backUp(kubelet: Kubelet): Promise<string> {
  const template = backupTemplate();
  const volume = kubelet.volume("raftkv-backups");
  const snapshots = (): string[] =>
    readdirSync(volume)
      .filter((name) => name.endsWith(".snap"))
      .sort();
  await kubelet.runJob(template);
  assert.equal(snapshots().length, 1);
  const keep = Number(template.spec.containers[0].env.find(({ name }) => name === "KEEP")?.value);
  for (let year = 1900; year < 1900 + keep; year += 1)
    writeFileSync(join(volume, `${year}-01-01T000000Z.snap`), "");
  await kubelet.runJob(template);
  assert.equal(snapshots().length, keep);
  assert.notEqual(snapshots()[0], "1900-01-01T000000Z.snap");
  return snapshots().at(-1) as string;
}

async function backUpOnFullVolume(kubelet: Kubelet, snapshot: Buffer): Promise<void> {
  const volume = kubelet.volume("raftkv-backups");
  const [old, good, bad] = [1901, 1902, 1903].map((year) => `${year}-01-01T000000Z.snap`) as [
    string,
    string,
    string,
  ];
  const fill = (name: string): void => {
    const { bavail, bsize } = statfsSync(volume);
    writeFileSync(join(volume, name), Buffer.alloc(bavail * bsize), { flag: "a" });
  };
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=16m,mode=777", "backups", volume]);
  try {
    writeFileSync(join(volume, good), snapshot);
    writeFileSync(join(volume, bad), "");
    mkdirSync(join(volume, "unverified"));
    writeFileSync(join(volume, ".unverified.0123456789ab.tmp"), "");
    fill(old);
    await kubelet.runJob(backupTemplate());
    const [, , newest = "", ...others] = readdirSync(volume).sort();
    assert.deepEqual([readdirSync(volume).sort().slice(0, 2), others], [[good, bad], []]);
    // Now the newest snapshot is damaged, and a file that the job does not own takes the rest of the volume.
    writeFileSync(join(volume, newest), "");
    fill("other");
    await assert.rejects(kubelet.runJob(backupTemplate()), /enlarge it/);
    assert.deepEqual(readdirSync(volume).sort(), [good, "other"]);
  } finally {
    execFileSync("umount", [volume]);
  }
}
