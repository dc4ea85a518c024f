// Plays the life of the StatefulSet in the sandbox: forming, an update, a lost volume, a backup, a recovery and a restore.
import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { PutLoad } from "@raftkv/kit/harness/put-load";
import { startS3Server } from "@raftkv/kit/harness/s3-server";
import { Kubelet } from "./kubelet.js";
import type { Pod } from "./kubelet.js";
import {
  NAMESPACE,
  manifestOf,
  memberTemplate,
  recoverJob,
  restoreJobs,
  verifyTemplate,
} from "./manifests.js";
import type { PodTemplate } from "./manifests.js";
import { forward } from "./one-address.js";
import type { Sandbox } from "./sandbox.js";
import { OPERATOR, commandInManual, createSecrets } from "./secrets.js";
import type { ClientTls } from "./secrets.js";

export const SERVICE_HOST = `raftkv.${NAMESPACE}.svc`;
/** A new pod's name stays unknown, or leads to its old address, for this long. */
const DNS_LAG_MS = 3_000;
const S3_PORT = 9000;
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

  /** Starts the pods with new addresses. */
  async launch(...names: readonly string[]): Promise<void> {
    for (const name of names) this.pods.set(name, this.#kubelet.start(name, memberTemplate(name)));
    await delay(DNS_LAG_MS);
    for (const name of names) this.#sandbox.publish(`${name}.${this.#domain}`, this.pod(name).address);
  }

  /** Starts the pods, and waits until they are ready. */
  async start(...names: readonly string[]): Promise<void> {
    await this.launch(...names);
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

function withOptions(template: PodTemplate, value: string): PodTemplate {
  const [container] = template.spec.containers;
  const env = [...container.env, { name: "OPTIONS", value }];
  return { ...template, spec: { ...template.spec, containers: [{ ...container, env }] } };
}

export async function rehearseKubernetes(sandbox: Sandbox, step: Step): Promise<void> {
  const kubelet = new Kubelet(sandbox);
  const members = new Members(sandbox, kubelet);
  const s3 = await startS3Server();
  const s3Port = Number(/\d+$/.exec(s3.url)?.[0]);
  const toS3 = await forward(S3_PORT, () => [{ host: "127.0.0.1", port: s3Port }]);
  const url = s3.url.replace(`127.0.0.1:${s3Port}`, `${SERVICE_HOST}:${S3_PORT}`);
  try {
    await play(kubelet, members, createSecrets(kubelet, sandbox.directory, { url, env: s3.env }), step);
  } catch (error) {
    for (const [name, { output }] of members.pods) console.error(`--- ${name}\n${output.slice(-3000)}`);
    throw error;
  } finally {
    toS3.close();
    await s3.close();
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
  const status = async (): Promise<
    { name: string; role: string; serverId: string; backup: { revision: number | null } | null }[]
  > => {
    const { metadata, spec } = memberTemplate("raftkv-0");
    const container = { ...spec.containers[0], command: ["raftkv"], args: ["status", "--json"] };
    return JSON.parse(
      await kubelet.runJob({ metadata, spec: { ...spec, containers: [container] } }, "raftkv-0"),
    );
  };

  await step("three pods form a cluster, although their names resolve late", async () => {
    await members.start(...members.names);
  });
  await step("the manual's put succeeds as root, and a member's certificate may not put", async () => {
    const { metadata, spec } = memberTemplate("raftkv-0");
    const container = {
      command: ["raftkv"],
      args: commandInManual("kv"),
      env: [
        { name: "RAFTKV_ENDPOINTS", value: `${SERVICE_HOST}:${port}` },
        { name: "RAFTKV_CLIENT_DIR", value: "/etc/raftkv" },
      ],
      volumeMounts: [{ name: "tls", mountPath: "/etc/raftkv" }],
    };
    const putWith = (secretName: string): Promise<string> => {
      const volumes = [{ name: "tls", secret: { secretName, defaultMode: 0o440 } }];
      return kubelet.runJob({ metadata, spec: { ...spec, containers: [container], volumes } });
    };
    await putWith(OPERATOR);
    await assert.rejects(putWith("raftkv-members"), /UNAUTHENTICATED/);
  });
  const client = await open();
  // The counter shows a write that is applied twice.
  const writer = new PutLoad([client], {
    prefix: "written/",
    put: (_, key, value) => client.increment("counter").then(() => client.put(key, value)),
  }).start(20);
  const verify = async (reader: Client): Promise<void> => {
    assert.deepEqual(await writer.faults(reader), []);
    assert.equal((await reader.get("counter"))?.text(), String(writer.acknowledged));
  };
  // The second put from now on begins after this call.
  const progress = (): Promise<void> => writer.reach(writer.acknowledged + 2);
  await step("a rolling restart gives each pod a new address", async () => {
    for (const name of members.names.toReversed()) {
      await progress();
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
    await progress();
    await members.start(next);
    assert.notEqual((await status()).find(({ name }) => name === lost.name)?.serverId, lost.serverId);
  });
  await step("a client that reaches only the Service has lost nothing", async () => {
    await writer.stop();
    await verify(client);
    return `${writer.acknowledged} puts and as many increments, the slowest pair in ${Math.round(writer.stretch().maxMs)} ms`;
  });

  const stopAll = () => Promise.all(members.names.map((name) => members.stop(name)));
  const startRestored = async (): Promise<void> => {
    await members.start(...members.names);
    const restored = await open();
    await verify(restored);
    assert.equal((await restored.auth.status()).enabled, true);
    await restored.close();
  };
  const runRestoreJobs = async (options: string): Promise<void> => {
    for (const { metadata, spec } of restoreJobs())
      await kubelet.runJob(withOptions(spec.template, options), `${metadata.name}-x7k2p`);
  };
  await step("the CronJob verifies the backup", async () => void (await kubelet.runJob(verifyTemplate())));
  await step("the restore Jobs bring an earlier moment back", async () => {
    const { revision } = await client.put("written/by mistake", "-1");
    await client.close();
    await stopAll();
    await runRestoreJobs(`--revision ${revision - 1}`);
    await startRestored();
  });
  const backedUp = () =>
    until(
      "the new cluster has a backup",
      async () => (await status()).some(({ backup }) => backup?.revision),
      WAIT,
    );
  await step("two volumes are lost, and the Job recovers on the third", async () => {
    await backedUp();
    for (const name of ["raftkv-0", "raftkv-2"]) {
      await members.pod(name).end("SIGKILL");
      kubelet.loseVolume(`data-${name}`);
    }
    await members.stop("raftkv-1");
    const { template } = recoverJob("raftkv-1").spec;
    await assert.rejects(kubelet.runJob(template), /NOT_CONFIRMED/);
    await kubelet.runJob(withOptions(template, "--yes"));
    await startRestored();
    await backedUp();
    await kubelet.runJob(verifyTemplate());
  });
  await step("all volumes are lost, and the pods wait for the restore Jobs", async () => {
    await stopAll();
    for (const name of members.names) kubelet.loseVolume(`data-${name}`);
    await members.launch(...members.names);
    const saysWhy = (name: string): boolean => members.pod(name).output.includes("raftkv backup restore");
    await until("the pods say what they wait for", () => members.names.every(saysWhy), WAIT);
    await stopAll();
    await runRestoreJobs("");
    await startRestored();
  });
  await stopAll();
  service.close();
}
