import { spawn, spawnSync } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import type { Socket } from "node:net";
import { join } from "node:path";
import { Listener } from "@raftkv/server/proxy";
import { until } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";

export function hasHaproxy(): boolean {
  return spawnSync("haproxy", ["-v"]).status === 0;
}

/**
 * The clients' only way to the cluster: haproxy deals their connections to the members in turn, and checks no health.
 * The addresses that the nodes advertise lead nowhere.
 */
export class OneAddress {
  readonly address: string;
  readonly #haproxy: ChildProcess;
  readonly #dead: readonly Listener[];
  readonly #backends: readonly Listener[];

  private constructor(
    address: string,
    haproxy: ChildProcess,
    dead: readonly Listener[],
    backends: readonly Listener[],
  ) {
    this.address = address;
    this.#haproxy = haproxy;
    this.#dead = dead;
    this.#backends = backends;
  }

  /** @param take passes a connection to the member at this position, so that haproxy follows changes of members. */
  static async open(
    dir: string,
    nodes: number,
    take: (at: number, inner: Socket) => void,
  ): Promise<OneAddress> {
    const dead = [
      await Listener.open((inner) => inner.resume()),
      await Listener.open((inner) => inner.destroy()),
    ];
    const backends = await Promise.all(
      Array.from({ length: nodes }, (_, at) => Listener.open((inner) => take(at, inner))),
    );
    const [port] = (await freePorts(1)) as [number];
    const lines = [
      "listen raftkv",
      "mode tcp",
      "balance roundrobin",
      `bind 127.0.0.1:${port}`,
      ...["connect 5s", "client 1m", "server 1m"].map((timeout) => `timeout ${timeout}`),
      ...backends.map(({ address }, at) => `server member${at} ${address}`),
    ];
    const config = join(dir, "haproxy.cfg");
    writeFileSync(config, `global\n  maxconn 2000\n${lines.join("\n  ")}\n`);
    const haproxy = spawn("haproxy", ["-db", "-f", config], { stdio: ["ignore", "ignore", "inherit"] });
    process.once("exit", () => haproxy.kill("SIGKILL"));
    await until("haproxy listens", async () => {
      const socket = connect(port, "127.0.0.1");
      await once(socket, "connect");
      return socket.destroy();
    });
    return new OneAddress(`127.0.0.1:${port}`, haproxy, dead, backends);
  }

  /** Returns an address that never answers for half of the members, and one that hangs up for the others. */
  advertised(name: string): string {
    return (this.#dead[name.charCodeAt(name.length - 1) % 2] as Listener).address;
  }

  async close(): Promise<void> {
    this.#haproxy.kill("SIGKILL");
    await Promise.all([...this.#dead, ...this.#backends].map((listener) => listener.close()));
  }
}
