// Reads the files in contrib/. The types list only the fields that the check uses.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parse, parseAllDocuments } from "yaml";

const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));

export interface PodTemplate {
  readonly spec: {
    readonly containers: readonly [{ readonly args: readonly string[] }];
    readonly volumes: readonly object[];
  };
}

interface Specs {
  readonly StatefulSet: {
    readonly template: PodTemplate;
    readonly volumeClaimTemplates: readonly { readonly metadata: { readonly name: string } }[];
  };
  readonly CronJob: { readonly jobTemplate: { readonly spec: Specs["Job"] } };
  readonly Job: { readonly template: PodTemplate };
}

export interface Manifest<Spec = unknown> {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec: Spec;
}

function contribText(path: string): string {
  return readFileSync(join(ROOT, "contrib", path), "utf8");
}

const KUSTOMIZATION = parse(contribText("kubernetes/kustomization.yaml")) as {
  readonly namespace: string;
  readonly resources: readonly string[];
};

export const NAMESPACE = KUSTOMIZATION.namespace;

export const MANIFESTS = KUSTOMIZATION.resources.flatMap((file) =>
  parseAllDocuments(contribText(`kubernetes/${file}`)).map((document) => {
    if (document.errors[0] !== undefined) throw document.errors[0];
    return document.toJS() as Manifest;
  }),
);

function manifestOf<Kind extends keyof Specs>(kind: Kind, name: string): Manifest<Specs[Kind]> {
  const found = MANIFESTS.find((one) => one.kind === kind && one.metadata.name === name);
  if (found === undefined) throw new Error(`the kustomization has no ${kind} named ${name}`);
  return found as Manifest<Specs[Kind]>;
}

export function restoreJobs(): readonly Manifest<Specs["Job"]>[] {
  return (
    parse(contribText("kubernetes/restore.yaml"), { merge: true }) as { items: Manifest<Specs["Job"]>[] }
  ).items;
}

export function recoverJob(survivor: string): Manifest<Specs["Job"]> {
  return parse(contribText("kubernetes/recover.yaml").replaceAll("SURVIVOR", survivor)) as Manifest<
    Specs["Job"]
  >;
}

/** Returns the template of a member's pod, with the volumes that the StatefulSet controller adds. */
export function memberTemplate(pod: string): PodTemplate {
  const { template, volumeClaimTemplates } = manifestOf("StatefulSet", "raftkv").spec;
  const claimed = volumeClaimTemplates.map(({ metadata: { name } }) => ({
    name,
    persistentVolumeClaim: { claimName: `${name}-${pod}` },
  }));
  return { ...template, spec: { ...template.spec, volumes: [...template.spec.volumes, ...claimed] } };
}

export function verifyTemplate(): PodTemplate {
  return manifestOf("CronJob", "raftkv-verify").spec.jobTemplate.spec.template;
}
