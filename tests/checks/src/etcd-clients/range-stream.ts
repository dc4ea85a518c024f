import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";

const MEMORY_MIB = 256;

/** Runs `range_stream.go`, and returns whether the node has kept to its memory. Mapped files do not count. */
export async function checkRangeStream(program: string, log: (line: string) => void): Promise<boolean> {
  const nodes = await startCluster({
    ...AS_DEPLOYED,
    nodes: 1,
    env: { RAFTKV_MEMORY_BYTES: `${MEMORY_MIB}MiB` },
  });
  const { pid } = await nodes.status("n1");
  let peakMib = 0;
  const timer = setInterval(() => {
    const status = readFileSync(`/proc/${pid}/status`, "utf8");
    peakMib = Math.max(peakMib, Number(/^RssAnon:\s*(\d+)/m.exec(status)?.[1]) / 1024);
  }, 20);
  try {
    const { stdout } = await promisify(execFile)(program, nodes.endpoints);
    log(`${stdout}range-stream: the node's peak was ${Math.round(peakMib)} of ${MEMORY_MIB} MiB`);
    return peakMib <= MEMORY_MIB;
  } finally {
    clearInterval(timer);
    await nodes.close();
  }
}
