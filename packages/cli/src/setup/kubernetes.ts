// Builds the shell commands that `raftkv setup` prints for a cluster in Kubernetes. They store the setup directory's
// certificates and backup settings in the secrets and the config map that the manifests in contrib/kubernetes expect.
import { join } from "node:path";
import { shellWord } from "@raftkv/node/visible-text";
import { BACKUP_VARIABLES, needsVariables } from "./backup.js";
import { BACKUP_KEY } from "./folders.js";
import type { Machine } from "./machines.js";

/**
 * Returns the Kubernetes namespace, or null for a setup of ordinary machines. All pods share one certificate, so the
 * user lists them as a single machine with the name "members": `raftkv setup members=SERVICE.NAMESPACE.svc`.
 */
export function kubernetesNamespace(members: readonly Machine[]): string | null {
  const pods = members.find(({ name }) => name === "members");
  return /\.([\w-]+)\.svc(?:\.|$)/.exec(pods?.host ?? "")?.[1] ?? null;
}

function createCertificateSecret(directory: string): string {
  const folder = shellWord(join(directory, "nodes", "members"));
  return `kubectl create secret generic raftkv-members --from-file=${folder}/{ca,cert,key}.pem`;
}

export function kubernetesInstall(directory: string, namespace: string, location: string): string[] {
  const path = (file: string): string => shellWord(join(directory, file));
  const createCredentials = `kubectl create secret generic raftkv-backup-env --from-env-file=${path(BACKUP_VARIABLES)}`;
  const setNamespace = `sed -i.bak 's/^namespace: .*/namespace: ${namespace}/' contrib/kubernetes/kustomization.yaml`;
  return [
    ...(namespace === "raftkv" ? [] : [setNamespace]),
    `kubectl create namespace ${namespace}`,
    `kubectl config set-context --current --namespace ${namespace}`,
    createCertificateSecret(directory),
    `kubectl create secret generic raftkv-backup-key --from-file=${path(BACKUP_KEY)}`,
    ...(needsVariables(location) ? [createCredentials] : []),
    `kubectl create configmap raftkv --from-literal RAFTKV_BACKUP_TO="$(cat ${path("backup-to")})"`,
    "kubectl apply --kustomize contrib/kubernetes",
  ];
}

/** `kubectl create` refuses a secret that exists, so it only prints the new one, for `kubectl replace`. */
export function kubernetesRenewal(directory: string): string {
  return `${createCertificateSecret(directory)} --dry-run=client --output yaml | kubectl replace --filename -`;
}
