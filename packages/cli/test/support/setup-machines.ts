// An operator's machine with the folder that `raftkv setup` writes, and a machine for each node. A node's machine is a
// copy of its folder, which the commands on the operator's machine cannot change.
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { closeWithTest, temporaryDirectory } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import { expect } from "chai";
import { PATIENTLY, raftkv } from "./captured.js";
import { startCommand } from "./process.js";
import type { CommandProcess } from "./process.js";

/** These commands ask no cluster, so they take no --timeout. `setup refresh` does ask. */
const OFFLINE_COMMAND = /^(?:setup [^r]|snapshot restore)/;
const NODE_ENV = { RAFTKV_REPLACE_AFTER_MS: "1s", RAFTKV_ELECTION_TIMEOUT_MS: "1500" };

export type Machines = Awaited<ReturnType<typeof planMachines>>;

/** Reserves ports for the named nodes, but starts none. Nodes and folders are cleaned up with the test. */
export async function planMachines(names: readonly string[]) {
  const cwd = temporaryDirectory();
  const ports = await freePorts(2 * names.length);
  const running = new Map<string, CommandProcess>();
  const everStarted: CommandProcess[] = [];
  const clientPort = (name: string) => ports[2 * names.indexOf(name)];
  const peerPort = (name: string) => ports[2 * names.indexOf(name) + 1];
  const configOf = (name: string): string => join(cwd, name, "raftkv.yaml");
  const attempt = (line: string) =>
    raftkv(line.split(" "), { cwd, env: { RAFTKV_CLIENT_DIR: "raftkv-setup/clients/root" } });

  /** Runs a command of the operator that must succeed, and returns its stdout. */
  async function run(line: string): Promise<string> {
    const { code, err, out } = await attempt(OFFLINE_COMMAND.test(line) ? line : `${line} ${PATIENTLY}`);
    expect(code, err).to.equal(0);
    return out.toString();
  }

  /** Replaces all that the node's machine holds with a fresh copy of its folder. */
  function install(name: string): void {
    rmSync(join(cwd, name), { recursive: true, force: true });
    cpSync(join(cwd, "raftkv-setup/nodes", name), join(cwd, name), { recursive: true });
  }

  /** Starts a node, and waits until it listens and has printed `awaited`. */
  async function start(name: string, awaited?: RegExp): Promise<void> {
    const node = startCommand(["node", "start", "--config", configOf(name)], cwd, NODE_ENV);
    running.set(name, node);
    everStarted.push(node);
    await node.printed(/listening/);
    if (awaited !== undefined) await node.printed(awaited);
  }

  async function kill(...victims: readonly string[]): Promise<void> {
    for (const name of victims) {
      running.get(name)?.child.kill("SIGKILL");
      await running.get(name)?.ended();
    }
  }

  /** Counts the cluster ids that any node has logged. A node logs the id before it can acknowledge writes. */
  function clustersEverFormed(): number {
    const ids = everStarted.flatMap(
      (node) => node.output().match(/(?<="clusterId":")\w+(?=.*has formed)/g) ?? [],
    );
    return new Set(ids).size;
  }

  closeWithTest({ close: () => kill(...names).then(() => rmSync(cwd, { recursive: true })) });
  return {
    path: (relative: string): string => join(cwd, relative),
    clientAddress: (name: string): string => `127.0.0.1:${clientPort(name)}`,
    peerAddress: (name: string): string => `127.0.0.1:${peerPort(name)}`,
    /** Returns the node as `raftkv setup` takes it. */
    setupArgument: (name: string): string => `${name}=127.0.0.1:${clientPort(name)}:${peerPort(name)}`,
    loseDisk: (name: string): void => rmSync(join(cwd, name, "data"), { recursive: true }),
    configOf,
    attempt,
    run,
    install,
    start,
    kill,
    clustersEverFormed,
  };
}
