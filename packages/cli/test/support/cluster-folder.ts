import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { temporaryDirectory, until } from "@raftkv/kit";
import { nodeLogPath, readCluster } from "@raftkv/launcher";
import type { ClusterNode } from "@raftkv/launcher";
import { patient, raftkv } from "./captured.js";
import type { Captured, World } from "./captured.js";
import { PATIENT_NODES } from "./process.js";

export const FREE_PORTS = "--client-port 0 --peer-port 0";

interface StatusRow {
  readonly name: string;
  readonly role: string | null;
  readonly applied: number | null;
  readonly hash: string | null;
  readonly mode: string | null;
}

/** A folder in which `raftkv cluster` is typed. The commands run in this process, and the nodes are processes. */
export class ClusterFolder {
  readonly cwd = temporaryDirectory();
  readonly directory = join(this.cwd, ".raftkv");

  run(line: string, world: World = {}): Promise<Captured> {
    return raftkv(patient(line.split(" ")), {
      cwd: this.cwd,
      ...world,
      env: { ...PATIENT_NODES, ...world.env },
    });
  }

  async must(line: string, world: World = {}): Promise<Captured> {
    const captured = await this.run(line, world);
    expect(captured.code, `${line}: ${captured.err}`).to.equal(0);
    return captured;
  }

  /** Returns the nodes that `cluster.json` lists. */
  nodes(): readonly ClusterNode[] {
    return readCluster(this.directory)?.nodes ?? [];
  }

  endpoint(name: string): string {
    return this.nodes().find((node) => node.name === name)?.client ?? "";
  }

  /** The whole lines of a node's `node.log`. */
  logLines(name: string): string[] {
    return readFileSync(nodeLogPath(this.directory, name), "utf8").split("\n").slice(0, -1);
  }

  async rows(): Promise<readonly StatusRow[]> {
    return JSON.parse((await this.run("status --json")).out.toString()) as StatusRow[];
  }

  async runningNames(): Promise<string[]> {
    const { out } = await this.must("cluster status --json");
    const listed = JSON.parse(out.toString()) as { name: string; running: boolean }[];
    return listed.filter(({ running }) => running).map(({ name }) => name);
  }

  /** Waits until all nodes have applied the same, with one hash. */
  async converged(): Promise<void> {
    const areEqual = async (): Promise<boolean> => {
      const rows = await this.rows();
      const states = rows.map(({ applied, hash }) => (hash === null ? null : `${applied} ${hash}`));
      return !states.includes(null) && new Set(states).size === 1;
    };
    await until("the replicas become equal", areEqual);
  }

  async close(): Promise<void> {
    await this.run("cluster stop");
    rmSync(this.cwd, { recursive: true, force: true });
  }
}
