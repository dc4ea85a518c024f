// This module runs in the node's process, and the rest of this folder in the service's.
import { Socket } from "node:net";
import { runNode } from "@raftkv/server";
import type { NodeOptions } from "@raftkv/node";
import { ENDING_SIGNALS } from "../base/ending-signals.js";
import { CHANNEL_FD } from "./channel.js";

/** Runs a node until its channel to the service closes. */
export function runEmbedded(options: NodeOptions): Promise<never> {
  // systemd and pm2 signal every process of a service, and the service needs its node while it shuts down (C14).
  for (const signal of ENDING_SIGNALS) process.on(signal, () => undefined);
  const channel = new Socket({ fd: CHANNEL_FD });
  // An error means that the service is gone, and "close" follows it.
  channel.on("error", () => undefined).resume();
  // A node that fails to start exits when its event loop is empty, so the channel must not keep the loop alive.
  channel.unref();
  const stop = new Promise<void>((resolve) => channel.once("close", () => resolve()));
  return runNode(options, {}, { stop, onListening: () => channel.write("\n") });
}
