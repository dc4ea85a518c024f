import { join } from "node:path";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { AS_DEPLOYED, planCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { LossyLink } from "../harness/lossy-link.js";
import type { Fate } from "../harness/lossy-link.js";
import { patchedEnv } from "../harness/patches.js";
import { CONTROLS } from "./controls.js";
import type { Control } from "./controls.js";

/** Longer than anything here takes: a write that is not answered within it has failed. */
const TIMEOUT_MS = 240_000;
const SESSION_TTL_MS = 600_000;

/** The only ways to the nodes that clients know. Answers can be lost on them. */
export class LossyLinks {
  /** Is asked for each answer that a node sends to a client. Handshakes always pass. */
  fate: () => Fate = () => "deliver";
  readonly #links = new Map<string, LossyLink>();

  async add(name: string, endpoint: string): Promise<void> {
    this.#links.set(name, await LossyLink.to(endpoint, (answers) => (answers ? this.fate() : "deliver")));
  }

  address(name: string): string {
    return this.#links.get(name)?.address ?? "";
  }

  /** A client, with a session of its own from its first write on. */
  connect(): Promise<Client> {
    const endpoints = [...this.#links.values()].map((link) => link.address);
    return connect({ endpoints, timeoutMs: TIMEOUT_MS, sessionTtlMs: SESSION_TTL_MS });
  }

  async close(): Promise<void> {
    for (const link of this.#links.values()) await link.close();
  }
}

export interface LossyScene {
  readonly nodes: NodeProcesses;
  readonly links: LossyLinks;
}

export interface LossySceneOptions {
  readonly nodes: number;
  readonly env: NodeJS.ProcessEnv;
  readonly control: Control | null;
}

/** Runs `play` with a new cluster behind lossy links. */
export async function behindLossyLinks<T>(
  { control, env, nodes: count }: LossySceneOptions,
  play: (scene: LossyScene) => Promise<T>,
): Promise<T> {
  const links = new LossyLinks();
  let patched: NodeJS.ProcessEnv = {};
  const nodes = await planCluster({
    ...AS_DEPLOYED,
    nodes: count,
    env,
    envOf: () => patched,
    advertised: (name) => links.address(name),
  });
  try {
    if (control !== null) patched = patchedEnv([CONTROLS[control]], join(nodes.dir, "patches.json"));
    for (const name of nodes.names) await links.add(name, nodes.endpoint(name));
    await nodes.start();
    return await play({ nodes, links });
  } finally {
    await nodes.close();
    await links.close();
  }
}
