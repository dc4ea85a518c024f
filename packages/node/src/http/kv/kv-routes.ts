import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Authority } from "../../auth/authority.js";
import { httpUser } from "../../auth/http-guard.js";
import { overloaded } from "../../base/refusals.js";
import type { ClientAddress } from "../../net/client-address.js";
import type { ProtocolHandler } from "../../net/protocol-handler.js";
import type { NodeService } from "../../service/node-service.js";
import { ElectionWait } from "../../service/reads/election-wait.js";
import { refusalOf } from "../../service/refusals.js";
import type { Read, ServiceConnection } from "../../service/service.js";
import { NOT_EMBEDDABLE, guardKeys } from "../browsers.js";
import { awaitChange } from "./await-change.js";
import { HttpClient } from "./http-client.js";
import { answer } from "./methods.js";
import type { Access } from "./methods.js";
import type { Reading } from "./reads.js";
import { Refusal } from "./replies.js";
import type { Reply } from "./replies.js";
import { KV_PATH } from "./target.js";

/** Sent with every reply, so that no browser executes a stored value and no cache answers a read (C16). */
const HEADERS = {
  ...NOT_EMBEDDABLE,
  "content-security-policy": "default-src 'none'; sandbox",
  "cache-control": "no-store",
};

const CLOSED = { code: "ROUTE_CLOSED", message: "this node does not serve /kv: it runs with --kv-api off" };

/** Serves `/kv/KEY` through the service, over either version of HTTP. */
export class KvRoutes implements ProtocolHandler {
  readonly #service: NodeService;
  readonly #authority: Authority;
  readonly #address: ClientAddress;
  readonly #electionWait: ElectionWait;
  readonly #clients = new Map<Socket, HttpClient>();

  constructor(service: NodeService, authority: Authority, address: ClientAddress) {
    this.#service = service;
    this.#authority = authority;
    this.#address = address;
    this.#electionWait = new ElectionWait(service);
  }

  isCall({ url = "" }: IncomingMessage): boolean {
    return KV_PATH.test(url);
  }

  call(request: IncomingMessage, response: ServerResponse): void {
    if (request.socket.destroyed) return;
    const client = this.#clientOf(request);
    client.requests += 1;
    const ended = new Promise((resolve) => response.once("close", resolve)).then(
      () => (client.requests -= 1),
    );
    // Pipelined HTTP/1.1 requests must take effect in order, so each waits for the previous reply.
    const previousReplyEnded = client.latest?.ended ?? Promise.resolve();
    if (request.httpVersionMajor === 1) client.latest = { request, ended };
    previousReplyEnded
      .then(() => this.#serve(client, request, response))
      .catch((error: unknown) => {
        if (error instanceof Refusal) return this.#send(response, error.reply);
        this.#service.logger.error({ err: error }, "a request to /kv failed");
        response.destroy();
      });
  }

  get isAnswering(): boolean {
    return [...this.#clients.values()].some(({ requests, waiters }) => requests > waiters.size);
  }

  /** A member without a leader learns of no change, so the waiting requests must await an election or fail. */
  leaderLost(): void {
    for (const client of this.#clients.values()) client.wake();
  }

  goAway(): void {
    for (const client of this.#clients.values()) client.goAway();
  }

  /** Returns the socket's client. Only HTTP/1.1 is monitored here, since an HTTP/2 server has `entered` its own. */
  #clientOf({ httpVersionMajor, socket }: IncomingMessage): HttpClient {
    const existingClient = this.#clients.get(socket);
    if (existingClient !== undefined) return existingClient;
    const { entered, kept, monitored } = this.#address;
    const http2Connection = httpVersionMajor === 1 ? undefined : entered.get(socket);
    const client = new HttpClient(socket, this.#service, kept.account(), http2Connection);
    this.#clients.set(socket, client);
    if (http2Connection === undefined) monitored.add(client);
    socket.once("close", () => {
      this.#clients.delete(socket);
      monitored.delete(client);
      client.close();
    });
    return client;
  }

  async #serve(client: HttpClient, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { options } = this.#service;
    // A program that embeds the node may have served these paths before `/kv` existed, so its endpoints take precedence.
    const { handler } = this.#address;
    if (handler.serveOwnHttp(request, response)) return;
    const denial = guardKeys(request, options);
    if (denial !== null) throw new Refusal({ code: denial.code, message: denial.error });
    const login = await httpUser(request, this.#authority, options);
    if ("code" in login) throw new Refusal(login);
    // Other endpoints of such a program are tried only for a GET by a user with root's rights.
    const mayBePage = request.method === "GET" && this.#authority.authorize(login, "root") === null;
    if (mayBePage && handler.serveHttp(request, response)) return;
    if (options.kvApi === "off") throw new Refusal(CLOSED);
    // The requests that wait for a change count against the limit on watches instead.
    if (client.unanswered - client.waiters.size >= options.maxInflightRequests)
      throw new Refusal(overloaded("this connection has too many requests in progress"));
    // The body is read only if the method asks for it, and counts against the client's memory until the reply.
    let retainedBody: Buffer | undefined;
    const body = async (): Promise<Buffer> => (retainedBody = await this.#readBody(client, response));
    client.unanswered += 1;
    try {
      const access = { ...this.#accessOf(client, client.connection.as(login), response), body };
      this.#send(response, await answer(request, access, this.#service.limits.keyBytes));
    } finally {
      client.unanswered -= 1;
      if (retainedBody !== undefined) client.release(retainedBody);
    }
  }

  /** Wraps the connection's reads and writes in promises. A read that is refused during an election is retried. */
  #accessOf(
    client: HttpClient,
    connection: ServiceConnection,
    response: ServerResponse,
  ): Omit<Access, "body"> {
    return {
      awaitChange: async (range, fromRevision, withinMs) => {
        // A waiting connection needs no periodic check, which would be all that it costs an idle node.
        const { monitored } = this.#address;
        const wasMonitored = client.unsentBytes === 0 && monitored.delete(client);
        try {
          return await awaitChange({ client, connection, response }, { range, fromRevision }, withinMs);
        } finally {
          if (wasMonitored && !response.req.socket.destroyed) monitored.add(client);
        }
      },
      read: ({ isLarge, linearizable, needs, run }) =>
        new Promise((resolve, reject) => {
          const read: Read<Reading> = {
            needs,
            linearizable,
            deadlineMs: 0,
            isLarge,
            run,
            send(reading) {
              resolve(reading);
              return reading.reply.body.length;
            },
            refused: (refusal) => {
              if (
                response.destroyed ||
                !this.#electionWait.willRetry(read, refusal, () => connection.query(read))
              )
                reject(new Refusal(refusal));
            },
          };
          connection.query(read);
        }),
      write: (command) =>
        new Promise((resolve, reject) => {
          connection.write(command, 0, {
            done: (result) =>
              result.kind === "refused" ? reject(new Refusal(refusalOf(result))) : resolve(result),
            refused: (refusal) => reject(new Refusal(refusal)),
          });
        }),
    };
  }

  async #readBody(client: HttpClient, response: ServerResponse): Promise<Buffer> {
    const { bodies, limits } = this.#service;
    const { socket } = response.req;
    const body = await bodies.readBytes(
      response,
      `${socket.remoteAddress}:${socket.remotePort}`,
      limits.valueBytes,
    );
    if ("code" in body) throw new Refusal(body);
    const whyNot = client.keep(body);
    if (whyNot !== null) throw new Refusal(overloaded(whyNot));
    return body;
  }

  #send(response: ServerResponse, { body, headers, status }: Reply): void {
    if (response.destroyed) return;
    if (this.#clients.get(response.req.socket)?.isClosing === true) response.setHeader("connection", "close");
    if (status === 304) response.writeHead(status, { ...HEADERS, ...headers }).end();
    else response.writeHead(status, { ...HEADERS, ...headers, "content-length": body.length }).end(body);
    this.#address.sent(body.length);
  }
}
