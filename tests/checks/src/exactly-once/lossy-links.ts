import { connect as dial } from "node:net";
import type { Socket } from "node:net";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { AS_DEPLOYED, planCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { patchedEnv } from "@raftkv/kit/harness/patches";
import { Door } from "@raftkv/jepsen-lite/run/network/door";
import { CONTROLS } from "./controls.js";
import type { Control } from "./controls.js";

/** This is longer than any scenario, so a write that times out is a real failure. */
const TIMEOUT_MS = 240_000;
const SESSION_TTL_MS = 600_000;
/** A client's first two messages are the WebSocket upgrade and the hello. Requests start with the third. */
const HANDSHAKE_MESSAGES = 2;

/** The fate of a node's response. `cut` drops it and closes the connection, and `swallow` drops it silently. */
type Fate = "deliver" | "cut" | "swallow";

/** Proxies that can lose responses. Clients reach the nodes only through them. */
export class LossyLinks {
  /** Decides what happens to each response from a node. Handshakes always pass. */
  fate: () => Fate = () => "deliver";
  readonly #links = new Map<string, Door>();

  async add(name: string, endpoint: string): Promise<void> {
    this.#links.set(name, await Door.open((client) => this.#forward(client, endpoint)));
  }

  /** Delivers every request, but only the responses that `fate` spares. */
  #forward(client: Socket, endpoint: string): void {
    const [host, port] = endpoint.split(":");
    const node = dial(Number(port), host);
    const ends = [client, node];
    const cut = (): void => ends.forEach((end) => end.destroy());
    let sent = 0;
    // Once a chunk has been dropped, the rest of the stream is unusable.
    let torn = false;
    client.on("data", (data) => {
      sent += 1;
      node.write(data);
    });
    node.on("data", (data) => {
      const its = sent > HANDSHAKE_MESSAGES ? this.fate() : "deliver";
      if (its === "swallow") torn = true;
      else if (its === "cut" || torn) cut();
      else client.write(data);
    });
    for (const end of ends) end.setNoDelay(true).on("error", cut).on("close", cut);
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
