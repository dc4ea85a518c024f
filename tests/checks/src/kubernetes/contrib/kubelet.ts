// A stand-in for the kubelet. It runs a pod's own command, variables, volumes and probes in the sandbox.
// Pods have IPv6 alone, because the rehearsal of Compose covers IPv4.
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { httpGet } from "@raftkv/kit";
import { NAMESPACE } from "./manifests.js";
import type { ContainerSpec, Labels, PodTemplate, Probe } from "./manifests.js";
import { outputOf } from "./sandbox.js";
import type { Container, Link, Sandbox } from "./sandbox.js";

/** The entries of a Secret or a ConfigMap. */
export type Entries = Readonly<Record<string, string>>;

const GRACE_SECONDS_DEFAULT = 30;

/** Replaces `$(NAME)` and `$$` as Kubernetes does. A reference to an unknown variable stays as it is. */
function expand(text: string, env: Entries): string {
  return text.replaceAll(/\$\$|\$\(([^)]*)\)/g, (all, name?: string) =>
    name === undefined ? "$" : (env[name] ?? all),
  );
}

export class Kubelet {
  readonly secrets = new Map<string, Entries>();
  readonly configMaps = new Map<string, Entries>();
  readonly #sandbox: Sandbox;

  constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox;
  }

  /** Returns the directory that holds a claim's volume. */
  volume(claim: string): string {
    return join(this.#sandbox.directory, "volumes", claim);
  }

  loseVolume(claim: string): void {
    rmSync(this.volume(claim), { recursive: true });
  }

  start(name: string, template: PodTemplate): Pod {
    const link = this.#sandbox.attach(6);
    const container = this.#run(name, template, link);
    return new Pod({ name, template, link, container, onEnd: () => this.#sandbox.detach(link) });
  }

  /** Runs a Job's pod to its end, and returns its output. @throws {Error} the pod failed. */
  runJob(template: PodTemplate, name = "job"): Promise<string> {
    return outputOf(this.#run(name, template, this.#sandbox.attach(6)));
  }

  #run(name: string, { spec }: PodTemplate, link: Link): Container {
    const [container] = spec.containers;
    const { fsGroup, runAsGroup, runAsUser } = spec.securityContext;
    const env = this.#environment(name, container);
    const mounts = container.volumeMounts.map(({ mountPath, name: volume, readOnly = false }) => {
      const { emptyDir, persistentVolumeClaim, secret } =
        spec.volumes.find((one) => one.name === volume) ?? {};
      if (secret !== undefined)
        return { source: this.#projected(secret, fsGroup), target: mountPath, readOnly: true };
      if (emptyDir !== undefined)
        return { source: this.#claimed(`${volume}-${link.name}`, fsGroup), target: mountPath, readOnly };
      if (persistentVolumeClaim === undefined) throw new Error(`${name} has no volume named ${volume}`);
      return { source: this.#claimed(persistentVolumeClaim.claimName, fsGroup), target: mountPath, readOnly };
    });
    return this.#sandbox.run({
      link,
      entryPoint: container.command?.map((word) => expand(word, env)),
      args: (container.args ?? []).map((word) => expand(word, env)),
      env,
      user: { uid: runAsUser, gid: runAsGroup, extraGid: fsGroup },
      mounts,
    });
  }

  #environment(pod: string, { env, envFrom = [] }: ContainerSpec): Entries {
    const fields: Entries = { "metadata.name": pod, "metadata.namespace": NAMESPACE };
    const all: Record<string, string> = {};
    for (const { configMapRef, secretRef } of envFrom)
      Object.assign(
        all,
        this.configMaps.get(configMapRef?.name ?? ""),
        this.secrets.get(secretRef?.name ?? ""),
      );
    for (const { name, value = "", valueFrom } of env)
      all[name] = valueFrom === undefined ? expand(value, all) : (fields[valueFrom.fieldRef.fieldPath] ?? "");
    return all;
  }

  /** A new volume looks like an empty ext4 file system: it belongs to root and to the pod's `fsGroup`. */
  #claimed(claim: string, fsGroup: number): string {
    const root = this.volume(claim);
    if (existsSync(root)) return root;
    for (const directory of [root, join(root, "lost+found")]) {
      mkdirSync(directory, { recursive: true });
      chownSync(directory, 0, fsGroup);
      chmodSync(directory, 0o2770);
    }
    return root;
  }

  /** The files of a Secret belong to root, and are reached through symbolic links. */
  #projected(secret: { readonly secretName: string; readonly defaultMode: number }, fsGroup: number): string {
    const entries = this.secrets.get(secret.secretName);
    if (entries === undefined) throw new Error(`there is no Secret named ${secret.secretName}`);
    const root = mkdtempSync(join(this.#sandbox.directory, "secret-"));
    chmodSync(root, 0o755);
    mkdirSync(join(root, "..data"));
    for (const [key, text] of Object.entries(entries)) {
      writeFileSync(join(root, "..data", key), text, { mode: secret.defaultMode });
      chownSync(join(root, "..data", key), 0, fsGroup);
      symlinkSync(join("..data", key), join(root, key));
    }
    return root;
  }
}

interface PodOptions {
  readonly name: string;
  readonly template: PodTemplate;
  readonly link: Link;
  readonly container: Container;
  readonly onEnd: () => void;
}

/** A running pod. It is never restarted: whatever would make a kubelet restart it becomes its `failure`. */
export class Pod {
  readonly #options: PodOptions;
  #isReady = false;
  #isEnding = false;
  #failure: string | null = null;

  constructor(options: PodOptions) {
    this.#options = options;
    void options.container.exited.then((code) => this.#fail(`exited with ${code}`));
    void this.#runProbes();
  }

  get address(): string {
    return this.#options.link.address;
  }

  get isReady(): boolean {
    return this.#isReady && !this.#isEnding;
  }

  get failure(): string | null {
    return this.#failure;
  }

  get output(): string {
    return this.#options.container.output();
  }

  matches(selector: Labels): boolean {
    const { labels } = this.#options.template.metadata;
    return Object.entries(selector).every(([key, value]) => labels[key] === value);
  }

  port(name: string): number {
    const found = this.#options.template.spec.containers[0].ports?.find((port) => port.name === name);
    if (found === undefined) throw new Error(`${this.#options.name} has no port named ${name}`);
    return found.containerPort;
  }

  /** Signals process 1, and returns its exit code. The code is null if the grace period ran out. */
  async end(signal: "SIGTERM" | "SIGKILL"): Promise<number | null> {
    const { container, onEnd, template } = this.#options;
    this.#isEnding = true;
    container.signal(signal);
    const graceMs = 1000 * (template.spec.terminationGracePeriodSeconds ?? GRACE_SECONDS_DEFAULT);
    const code = await Promise.race([container.exited, delay(graceMs, null, { ref: false })]);
    onEnd();
    return code;
  }

  #fail(what: string): void {
    if (!this.#isEnding) this.#failure ??= `${this.#options.name} ${what}`;
  }

  async #runProbes(): Promise<void> {
    const { livenessProbe, readinessProbe, startupProbe } = this.#options.template.spec.containers[0];
    if (!(livenessProbe && readinessProbe && startupProbe)) return this.#fail("lacks a probe");
    for await (const isPassing of this.#verdicts(startupProbe)) {
      if (isPassing) break;
      this.#fail("failed its startup probe");
    }
    const watchLiveness = async (): Promise<void> => {
      for await (const isPassing of this.#verdicts(livenessProbe))
        if (!isPassing) this.#fail("failed its liveness probe");
    };
    void watchLiveness();
    for await (const isPassing of this.#verdicts(readinessProbe)) this.#isReady = isPassing;
  }

  /** Yields true after each success, and false whenever the failures in a row reach the probe's threshold. */
  async *#verdicts(probe: Probe): AsyncGenerator<boolean> {
    const endpoint = `[${this.address}]:${this.port(probe.httpGet.port)}`;
    for (let failures = 0; !this.#isEnding; await delay(1000 * probe.periodSeconds)) {
      const answer = await httpGet(endpoint, probe.httpGet.path, 1000 * probe.timeoutSeconds).catch(
        () => null,
      );
      failures = answer?.ok === true ? 0 : failures + 1;
      if (failures === 0 || failures >= probe.failureThreshold) yield failures === 0;
    }
  }
}
