import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import type { ApiServer } from "@raftkv/bench/kubernetes/api-server";
import {
  MANIFESTS,
  NAMESPACE,
  memberTemplate,
  recoverJob,
  restoreJobs,
  verifyTemplate,
} from "./manifests.js";
import type { Manifest, PodTemplate } from "./manifests.js";

const POD_SECURITY = {
  "pod-security.kubernetes.io/enforce": "restricted",
  "pod-security.kubernetes.io/warn": "restricted",
};

/** Creates an object with strict field validation. Returns the server's error or warning, or null if there is none. */
async function objectionTo(api: ApiServer, manifest: Manifest): Promise<string | null> {
  const { apiVersion, kind } = manifest;
  const group = apiVersion === "v1" ? "api" : "apis";
  const path = `/${group}/${apiVersion}/namespaces/${NAMESPACE}/${kind.toLowerCase()}s?fieldValidation=Strict`;
  const response = await api.open("POST", path, manifest);
  const answer = await text(response);
  return response.statusCode === 201 ? (response.headers.warning ?? null) : answer;
}

function podOf(name: string, { spec }: PodTemplate, changes: object = {}): Manifest {
  return { apiVersion: "v1", kind: "Pod", metadata: { name }, spec: { ...spec, ...changes } };
}

/** Creates every manifest, and a pod from each template, since Pod Security is enforced only on pods. */
export async function checkAcceptance(api: ApiServer): Promise<void> {
  await api.call("POST", "/api/v1/namespaces", { metadata: { name: NAMESPACE, labels: POD_SECURITY } });
  const member = memberTemplate("raftkv-0");
  const jobs = [...restoreJobs(), recoverJob("raftkv-1")];
  const pods = [
    podOf("member", member),
    podOf("verify", verifyTemplate()),
    ...jobs.map(({ metadata, spec }) => podOf(metadata.name, spec.template)),
  ];
  for (const manifest of [...MANIFESTS, ...jobs, ...pods]) {
    const objection = await objectionTo(api, manifest);
    assert.equal(objection, null, `${manifest.kind} ${manifest.metadata.name}: ${objection}`);
  }
  // These two refusals show that both kinds of validation were on.
  const misspelt = await objectionTo(api, podOf("misspelt", member, { enableServiceLink: false }));
  assert.match(misspelt ?? "accepted", /unknown field/);
  const asRoot = await objectionTo(api, podOf("root", member, { securityContext: {} }));
  assert.match(asRoot ?? "accepted", /violates PodSecurity/);
}
