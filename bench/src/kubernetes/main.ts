// `npm run check kubernetes`: runs a real kube-apiserver on three fresh nodes of raftkv.
import { tmpdir } from "node:os";
import { runCommand } from "../command.js";
import { integer, parseValues } from "../options.js";
import { addressesOf, withFolder, withSide } from "../running.js";
import { raftkvByCommand, THIS_BUILD } from "../sides/raftkv.js";
import { ApiServer, missingApiServer } from "./api-server.js";
import { runScenario } from "./scenario.js";

const HELP = `Usage: npm run check kubernetes -- [options]

Runs a kube-apiserver on three fresh nodes of raftkv, and checks its watches, lists, contended updates, expiry and
compaction. The check is skipped if there is no kube-apiserver.

  --kube-apiserver FILE  the program                                        the one on the PATH
  --size N               ConfigMaps to create; the other steps scale along  1000
  --help
`;

async function main(args: readonly string[], signal: AbortSignal): Promise<number> {
  const values = parseValues(args, { texts: ["kube-apiserver", "size"], flags: [] });
  if (values === null) {
    process.stdout.write(HELP);
    return 0;
  }
  const size = integer("size", values["size"] ?? "1000", 1, 100_000);
  const program = values["kube-apiserver"] ?? "kube-apiserver";
  const missing = missingApiServer(program);
  if (missing !== null) {
    process.stdout.write(`SKIPPED: ${missing}\n`);
    return 0;
  }
  const onStep = (title: string, seconds: number): void => {
    process.stdout.write(`ok  ${title} (${seconds.toFixed(1)} s)\n`);
  };
  process.stdout.write(`Starting three nodes and ${program}\n`);
  await withFolder(tmpdir(), (directory) =>
    withSide(
      raftkvByCommand(THIS_BUILD),
      { directory, nodes: 3, signal, profileDirectory: null },
      (running) =>
        ApiServer.run({ program, endpoints: addressesOf(running), directory, signal }, (api) =>
          runScenario(api, { size, onStep }),
        ),
    ),
  );
  return 0;
}

await runCommand(HELP, (signal) => main(process.argv.slice(2), signal));
