import { etcdApi } from "@raftkv/etcd";
import { closeWithTest, skipFor, temporaryDirectory } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { EtcdProcesses, etcdMissing } from "@raftkv/kit/harness/etcd-processes";
import { Command, Program, RAFTKV } from "../long-running/running.js";
import { PATIENTLY } from "../support/captured.js";
import { Side } from "./side.js";

export function needsEtcd(): void {
  before(function () {
    skipFor(this, etcdMissing("etcd"));
  });
}

/** Starts a real etcd and a cluster, and returns the commands that copy between them. */
export async function startMove() {
  const server = await EtcdProcesses.start("etcd", 1, {
    "heartbeat-interval": "10",
    "election-timeout": "100",
    "bcrypt-cost": "4",
  });
  closeWithTest({ close: () => server.stop() });
  const nodes = await startCluster({ nodes: 1, parts: { protocols: [etcdApi] } });
  const [etcd, cluster] = [new Side(server.endpoints[0]), new Side(nodes.endpoint("n1"))];
  const lineOf = (line: string): string =>
    `${line.replace("ETCD", etcd.endpoint)} --endpoints ${cluster.endpoint} ${PATIENTLY}`;
  const state = `${temporaryDirectory()}/move.json`;
  const launch = (...more: string[]): Program =>
    new Program(
      [...RAFTKV, ...lineOf("import --from-etcd ETCD --follow").split(" "), "--state", state, ...more],
      {},
    );
  const follow = async (...more: string[]): Promise<Program> => {
    const program = launch(...more);
    await program.printed(/following/);
    return program;
  };
  const run = async (line: string, env: Record<string, string> = {}): Promise<Command> => {
    const command = new Command(lineOf(line), env);
    await command.ended();
    return command;
  };
  return { server, nodes, etcd, cluster, launch, follow, run };
}
