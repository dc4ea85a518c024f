import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { closeWithTest } from "@raftkv/kit";
import {
  PEER_PATH,
  PEER_VERSION_MAX,
  decodePeerHello,
  decodePeerWelcome,
  encodePeerHello,
  encodePeerRefusal,
  encodePeerWelcome,
} from "@raftkv/protocol/peer";
import type { AnyLane, PeerHello, PeerIdentity, PeerRefusalCode } from "@raftkv/protocol/peer";
import { WebSocket, WebSocketServer } from "ws";

export const CLUSTER_ID = "a".repeat(32);
export const LOG_FORMAT_IN_FORCE = 15;

/** Returns the identity of a node whose server id is its name in capitals. */
export function identityOf(name: string): PeerIdentity {
  return {
    clusterId: CLUSTER_ID,
    name,
    serverId: name.toUpperCase(),
    advertisePeer: `peer address of ${name}`,
    advertiseClient: `client address of ${name}`,
    members: [],
    membersIndex: 0,
    restored: null,
    logFormat: LOG_FORMAT_IN_FORCE,
  };
}

/** Resolves with true once the other end has handled all that was sent, or with false if it has hung up. */
export function isAnswering(socket: WebSocket): Promise<boolean> {
  if (socket.readyState !== WebSocket.OPEN) return Promise.resolve(false);
  return new Promise((resolve) => {
    socket.once("pong", () => resolve(true));
    socket.once("close", () => resolve(false));
    socket.ping();
  });
}

/** Dials n1 on a loopback port as n2, unless `fields` say otherwise, and waits for the answer to the hello. */
export async function dialAsMember(port: number, lane: AnyLane, fields: Partial<PeerIdentity> = {}) {
  const socket = new WebSocket(`ws://127.0.0.1:${port}${PEER_PATH}`).on("error", () => undefined);
  closeWithTest({ close: () => socket.terminate() });
  await once(socket, "open");
  const versions = { versionMin: PEER_VERSION_MAX, versionMax: PEER_VERSION_MAX };
  socket.send(encodePeerHello({ ...identityOf("n2"), ...versions, to: "n1", lane, ...fields }));
  const [answer] = (await once(socket, "message")) as [Buffer];
  return { socket, welcome: decodePeerWelcome(answer) };
}

/** The listening end of another member. It answers handshakes, and notes what it receives. */
export class FakeMember {
  /** How the member answers a hello. */
  answer: "welcome" | "silence" | { code: PeerRefusalCode; message: string } = "welcome";
  readonly hellos: PeerHello[] = [];
  readonly pings: Buffer[] = [];
  /** The open connections whose welcome the dialling node has handled. */
  readonly lanes = new Map<AnyLane, WebSocket>();
  readonly #server = new WebSocketServer({ host: "127.0.0.1", port: 0 });

  static async listen(name: string): Promise<FakeMember> {
    const member = closeWithTest(new FakeMember());
    member.#server.on("connection", (socket) => {
      socket.on("error", () => undefined);
      socket.on("ping", (data) => member.pings.push(data));
      socket.once("message", (hello) => member.#greet(name, socket, decodePeerHello(hello as Buffer)));
    });
    await once(member.#server, "listening");
    return member;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  get address(): string {
    return `127.0.0.1:${this.port}`;
  }

  /** Resolves with whether the lane is still open, once all that was sent on it has arrived. */
  async hasLane(lane: AnyLane): Promise<boolean> {
    const socket = this.lanes.get(lane);
    return socket !== undefined && (await isAnswering(socket));
  }

  cut(lane: AnyLane): void {
    this.lanes.get(lane)?.terminate();
    this.lanes.delete(lane);
  }

  /** Closes all connections, even unanswered ones, but keeps listening. */
  cutAll(): void {
    for (const socket of this.#server.clients) socket.terminate();
  }

  close(): void {
    this.cutAll();
    this.#server.close();
  }

  #greet(name: string, socket: WebSocket, hello: PeerHello): void {
    const { answer } = this;
    this.hellos.push(hello);
    if (answer === "silence") return;
    if (answer !== "welcome") {
      socket.send(encodePeerRefusal(answer.code, answer.message));
      return;
    }
    socket.once("pong", () => this.lanes.set(hello.lane, socket));
    socket.once("close", () => {
      if (this.lanes.get(hello.lane) === socket) this.lanes.delete(hello.lane);
    });
    socket.send(encodePeerWelcome(identityOf(name), PEER_VERSION_MAX));
    socket.ping();
  }
}
