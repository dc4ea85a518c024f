// The part of `npm run check kubernetes` that runs inside its own namespaces. Its argument is an empty directory.
import { rehearseCompose } from "./rehearse-compose.js";
import { SERVICE_HOST, rehearseKubernetes } from "./rehearse-kubernetes.js";
import type { Step } from "./rehearse-kubernetes.js";
import { Sandbox } from "./sandbox.js";

// Anywhere else, the sandbox would change the machine's own network and mounts.
if (process.pid !== 1) throw new Error("this program is started only by `npm run check kubernetes`");

const step: Step = async (title, work) => {
  const startMs = performance.now();
  const detail = await work();
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
  process.stdout.write(`ok  ${title}${typeof detail === "string" ? `: ${detail}` : ""} (${seconds} s)\n`);
};

// The containers' user must be able to read the files that this process creates for them.
process.umask(0o022);
const sandbox = new Sandbox(process.argv[2] as string, [SERVICE_HOST]);
await rehearseKubernetes(sandbox, step);
await rehearseCompose(sandbox, step);
// The kernel ends all other processes of the namespace together with this one.
process.exit(0);
