import {
  CLIENT_PATH,
  PROTOCOL_VERSION_MAX,
  PROTOCOL_VERSION_MIN,
  decodeHelloAnswer,
  decodeNodeFrame,
  encodeHello,
  encodeRequests,
} from "@raftkv/protocol";
import type { Reply, SessionPlace, WireRequest } from "@raftkv/protocol";
import { WebSocket } from "ws";

/** A connection is closed if its node does not reply within this time. */
const SILENCE_MS_MAX = 60_000;

/** A connection to one node, which sends each request once and as it is. */
export class WireConnection {
  readonly #socket: WebSocket;
  readonly #silenceMs: number;
  /** The callbacks by request number. The same number may be in flight more than once. */
  readonly #waiting = new Map<number, ((reply: Reply | null) => void)[]>();
  #closed = false;

  private constructor(socket: WebSocket, silenceMs: number) {
    this.#socket = socket;
    this.#silenceMs = silenceMs;
    socket.on("message", (data) => {
      const frame = decodeNodeFrame(data as Buffer);
      if (frame.kind !== "replies") return;
      for (const reply of frame.replies) this.#waiting.get(reply.requestId)?.shift()?.(reply);
    });
    socket.once("close", () => {
      this.#closed = true;
      for (const waiting of this.#waiting.values()) for (const tell of waiting) tell(null);
      this.#waiting.clear();
    });
  }

  /** Resolves with null if the node is unreachable, stays silent or rejects the hello. */
  static open(endpoint: string, silenceMs = SILENCE_MS_MAX): Promise<WireConnection | null> {
    const socket = new WebSocket(`ws://${endpoint}${CLIENT_PATH}`, { perMessageDeflate: false });
    return new Promise((resolve) => {
      socket.on("error", () => undefined);
      const timer = setTimeout(() => socket.terminate(), silenceMs);
      socket.once("close", () => {
        clearTimeout(timer);
        resolve(null);
      });
      socket.once("open", () => {
        const versions = { versionMin: PROTOCOL_VERSION_MIN, versionMax: PROTOCOL_VERSION_MAX };
        socket.send(encodeHello({ ...versions, clusterId: null, clientName: "power-loss" }));
      });
      socket.once("message", (data) => {
        clearTimeout(timer);
        if (decodeHelloAnswer(data as Buffer).accepted) resolve(new WireConnection(socket, silenceMs));
        else socket.terminate();
      });
    });
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Resolves with null if the connection closes before the reply arrives. */
  send(request: WireRequest, session: SessionPlace | null): Promise<Reply | null> {
    if (this.#closed) return Promise.resolve(null);
    return new Promise((resolve) => {
      const timer = setTimeout(() => this.close(), this.#silenceMs);
      const waiting = this.#waiting.get(request[0]) ?? [];
      waiting.push((reply) => {
        clearTimeout(timer);
        resolve(reply);
      });
      this.#waiting.set(request[0], waiting);
      this.#socket.send(encodeRequests([request], session));
    });
  }

  close(): void {
    this.#socket.terminate();
  }
}
