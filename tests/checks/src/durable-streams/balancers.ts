import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { atExit, temporaryDirectory, until } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import type { Server } from "./servers.js";

export interface Balancer {
  readonly url: string;
  close(): void;
}

/** Starts a proxy that passes each request to the next server, even within one connection, and even if that one is down. */
export async function startDealer(servers: readonly Server[]): Promise<Balancer> {
  let turn = 0;
  // The suite computes for seconds between two requests, and does not notice meanwhile that a connection was closed.
  const dealer = createServer({ keepAliveTimeout: 75_000 }, (incoming, outgoing) => {
    const { headers, method, url: path } = incoming;
    const { url } = servers[(turn += 1) % servers.length] as Server;
    const passed = request(url, { method, path, headers, agent: false }, (reply) => {
      outgoing.writeHead(reply.statusCode ?? 502, reply.headers).flushHeaders();
      reply.on("error", () => outgoing.destroy()).pipe(outgoing);
    });
    passed.on("error", () => outgoing.destroy());
    outgoing.once("close", () => {
      // The rest of a rejected body must be drained, or the client could not use its connection again.
      incoming.unpipe(passed).resume();
      passed.destroy();
    });
    incoming.pipe(passed);
  });
  await once(dealer.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(dealer.address() as AddressInfo).port}`;
  return { url, close: () => dealer.close().closeAllConnections() };
}

export function findHaproxy(): string | null {
  return ["haproxy", "/usr/sbin/haproxy"].find((program) => spawnSync(program, ["-v"]).status === 0) ?? null;
}

/** Nobody tells this haproxy of a deployment. It only tries another server if one refuses the connection. */
export async function startHaproxy(program: string, servers: readonly Server[]): Promise<Balancer> {
  const [port] = await freePorts(1);
  const file = join(temporaryDirectory(), "haproxy.cfg");
  const lines = [
    "global\n maxconn 400",
    "defaults\n mode http\n timeout connect 5s\n timeout client 60s\n timeout server 60s\n option redispatch 1",
    `listen service\n bind 127.0.0.1:${port}\n balance roundrobin`,
    ...servers.map(({ url }, at) => ` server copy${at} ${new URL(url).host}`),
  ];
  writeFileSync(file, `${lines.join("\n")}\n`);
  const child = spawn(program, ["-db", "-f", file], { stdio: ["ignore", "ignore", "inherit"] });
  const close = (): void => void child.kill("SIGKILL");
  child.once("exit", atExit(close));
  const url = `http://127.0.0.1:${port}`;
  await until("haproxy listens", () =>
    fetch(url, { method: "HEAD" }).then(
      () => true,
      () => false,
    ),
  );
  return { url, close };
}
