import { join } from "node:path";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { AS_DEPLOYED, planCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { LossyLink } from "@raftkv/kit/harness/lossy-link";
import type { Fate } from "@raftkv/kit/harness/lossy-link";
import { patchedEnv } from "@raftkv/kit/harness/patches";
import { CONTROLS } from "./controls.js";
import type { Control } from "./controls.js";

/** This is longer than any scenario, so a write that times out is a real failure. */
const TIMEOUT_MS = 240_000;
const SESSION_TTL_MS = 600_000;

/** Proxies that can lose responses. Clients reach the nodes only through them. */
export class LossyLinks {
  /** Decides what happens to each response from a node. Handshakes always pass. */
  fate: () => Fate = () => "deliver";
  readonly #links = new Map<string, LossyLink>();

  async add(name: string, endpoint: string): Promise<void> {
    this.#links.set(name, await LossyLink.to(endpoint, (answers) => (answers ? this.fate() : "deliver")));
  }

  address(name: string): string {
    return this.#links.get(name)?.address ?? "";
  }

  /** Returns a new client, which opens its own session on its first write. */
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
