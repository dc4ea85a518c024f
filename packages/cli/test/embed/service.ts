// A service for the tests. Its arguments are the options of `embedNode` as JSON, and a number of workers, if any. Each
// process prints its node's states, and closes the node on SIGUSR2.
import cluster from "node:cluster";
import { PATIENCE_MS } from "@raftkv/kit";
import { embedNode } from "../../dist/embed.js";
import type { EmbedOptions } from "../../dist/embed.js";

const [options = "", workers = "0"] = process.argv.slice(2);
const print = (event: string): void => console.log(`${process.pid} ${event}`);

if (cluster.isPrimary && workers !== "0") {
  for (let forked = 0; forked < Number(workers); forked += 1) cluster.fork();
} else {
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, print);
  const node = await embedNode({ ...(JSON.parse(options) as EmbedOptions), onState: print });
  process.on("SIGUSR2", () => void node.close());
  const client = await node.client({ timeoutMs: PATIENCE_MS });
  await client.put(`services/${process.pid}`, "");
  print("wrote");
}
