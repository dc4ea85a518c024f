import { constants, getPriority, setPriority } from "node:os";
import { parentPort, workerData } from "node:worker_threads";
import { hashWith } from "./scrypt.js";

// The priority is lowered only on Linux, where it applies per thread (setpriority(2), BUGS). On other systems the call
// would slow down the whole process.
const { PRIORITY_BELOW_NORMAL } = constants.priority;
try {
  if (workerData === "yielding" && process.platform === "linux" && getPriority() < PRIORITY_BELOW_NORMAL)
    setPriority(PRIORITY_BELOW_NORMAL);
} catch {
  // A seccomp filter may forbid the call. The pauses after wrong passwords still protect the node.
}

parentPort?.on("message", ({ setting, password }: { setting: string; password: Uint8Array }) => {
  // oxlint-disable-next-line unicorn/require-post-message-target-origin -- A port of a thread has no origin.
  parentPort?.postMessage(hashWith(setting, password));
});
