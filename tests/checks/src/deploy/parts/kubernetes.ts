// Follows docs/kubernetes.md under real kubelets.
import { PREVIOUS } from "../builds.js";
import { block, phrase } from "../guide.js";
import type { Machine } from "../machines/machine.js";
import type { Step } from "../steps.js";
import { BUCKET, KUBE_PROGRAMS, bootKubernetes } from "./kube-cluster.js";
import { holds, installCommand, isWhole, refusesStranger } from "./part.js";
import type { Ground, Part } from "./part.js";

const PAGE = "docs/kubernetes.md";
/** The guide has the operator forward this port. */
const RAFTKV = "raftkv --endpoints 127.0.0.1:7401";
const MEMBERS = [0, 1, 2].map((n) => `raftkv-${n}.members.raftkv.svc:7401`).join();

function steps(ground: Ground): Step[] {
  let control: Machine;
  let workers: Machine[];
  const use = (version: "current" | "previous"): string => `rm -rf contrib; cp -r /opt/${version}/contrib .`;

  async function isUnharmed(version?: string): Promise<void> {
    await control.eventually(
      "all pods are ready",
      "kubectl wait --for condition=Ready pod/raftkv-{0,1,2} --timeout 0",
    );
    await control.eventually("all members serve", isWhole(`raftkv --endpoints ${MEMBERS}`, version));
    await control.eventually("the forwarded port leads to the key", holds(RAFTKV, "greeting", "hello"));
  }

  async function install(prefix: string, version?: string): Promise<void> {
    const location = { "shop?region=eu-west-1": `${prefix}?endpoint=${BUCKET.endpoint}` };
    delete control.env["RAFTKV_CLIENT_DIR"];
    await control.run(`rm -rf raftkv-setup\n${block(PAGE, "raftkv setup members=", location)}`);
    await control.write(
      "/root/raftkv-setup/backup.env",
      `AWS_ACCESS_KEY_ID=${BUCKET.id}\nAWS_SECRET_ACCESS_KEY=${BUCKET.secret}\n`,
    );
    await control.run(block(PAGE, "kubectl create namespace"));
    await control.serve("forward", `env HOME=/root ${phrase(PAGE, "port-forward")}`);
    await control.run(block(PAGE, "kv put greeting"));
    control.env["RAFTKV_CLIENT_DIR"] = "/root/raftkv-setup/clients/root";
    await isUnharmed(version);
  }

  return [
    [
      "build the images, and boot a control plane and three workers",
      async () => {
        [control, ...workers] = await bootKubernetes(ground);
        await control.run(`${installCommand("/opt/command")}; echo 'search cluster.local' >>/etc/resolv.conf
          echo 'options ndots:5' >>/etc/resolv.conf`);
      },
    ],
    ["install, and put", () => control.run(use("current")).then(() => install("shop"))],
    ["a certificate without a role can do nothing", () => control.run(refusesStranger(RAFTKV))],
    [
      "reboot all workers",
      async () => {
        await Promise.all(workers.map((worker) => worker.reboot()));
        await isUnharmed();
      },
    ],
    [
      "go back to an earlier moment",
      async () => {
        const moment = { "2026-01-31T09:41Z": new Date().toISOString() };
        await control.run(`sleep 1; ${RAFTKV} kv put greeting mistake`);
        await control.run(block(PAGE, "--replicas 0", moment));
        await control.run(block(PAGE, "--replicas 3"));
        await isUnharmed();
      },
    ],
    ["raftkv-1 loses its volume", () => control.run(phrase(PAGE, "delete pvc/")).then(() => isUnharmed())],
    [
      "the daily job verifies the backup",
      () =>
        control.run(`kubectl create job verify --from cronjob/raftkv-verify
          kubectl wait --for condition=complete job/verify --timeout 4m`),
    ],
    [
      `install ${PREVIOUS.version} in a new namespace`,
      async () => {
        await control.run(`kubectl delete namespace raftkv; systemctl stop forward; ${use("previous")}`);
        await install("earlier", PREVIOUS.version);
      },
    ],
    [
      "upgrade by a rolling update",
      async () => {
        await control.run(`${use("current")}; kubectl apply --kustomize contrib/kubernetes
          kubectl rollout status statefulset raftkv`);
        await isUnharmed();
      },
    ],
  ];
}

export const KUBERNETES: Part = { needs: KUBE_PROGRAMS, steps };
