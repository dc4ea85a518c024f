// Stands in for the client of node:http, as far as a command needs it to ask a node, directly or through a relay.
import { EventEmitter } from "node:events";
import { Socket } from "../system/socket.js";

interface RequestOptions {
  readonly host: string;
  readonly port: number;
  readonly path: string;
  readonly method?: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
  readonly createConnection?: () => Socket;
}

export function request(options: RequestOptions, onResponse: (response: object) => void): EventEmitter {
  const { createConnection, headers, host, method = "GET", path, port, signal } = options;
  const lines = Object.entries({ connection: "close", ...headers }).map((pair) => `${pair.join(": ")}\r\n`);
  const socket = createConnection?.() ?? Socket.connect(host, port);
  const outgoing = new EventEmitter();
  const send = (): boolean => socket.write(`${method} ${path} HTTP/1.1\r\n${lines.join("")}\r\n`);
  const hangUp = (): boolean =>
    outgoing.emit("error", Object.assign(new Error("socket hang up"), { code: "ECONNRESET" }));
  signal.addEventListener("abort", () => socket.destroy(signal.reason as Error));
  socket.on("error", (error) => outgoing.emit("error", error)).on("close", hangUp);
  socket.once("data", (bytes: Buffer) => {
    const [, status, statusMessage, body = ""] =
      /^HTTP\/1\.1 (\d+) ?([^\r]*).*?\r\n\r\n(.*)$/s.exec(bytes.toString()) ?? [];
    const response = {
      statusCode: Number(status),
      statusMessage,
      destroy: () => socket.destroy(),
      [Symbol.iterator]: () => [Buffer.from(body)].values(),
    };
    socket.off("close", hangUp);
    if (response.statusCode === 101) outgoing.emit("upgrade", response, socket);
    else onResponse(response);
  });
  const end = (): EventEmitter => {
    if (createConnection === undefined) socket.once("connect", send);
    else send();
    return outgoing;
  };
  return Object.assign(outgoing, { end });
}
