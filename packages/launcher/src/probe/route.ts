import type { ClientRequest, IncomingMessage, RequestOptions } from "node:http";
import { request as requestInClear } from "node:http";
import { splitAddress } from "../base/address.js";
import { NAMES } from "./names.js";
import { requestOver } from "./tls.js";
import type { Tls } from "./tls.js";

export interface Login {
  readonly user: string;
  readonly password: string;
}

/**
 * How to reach a node's HTTP endpoints. With `member`, the node at `address` relays the request to that member (C13).
 */
export interface Route {
  readonly address: string;
  readonly member?: string | undefined;
}

/** The node at the address has declined to pass a request on. */
export class RelayRefused extends Error {
  constructor({ statusCode = 0, statusMessage }: IncomingMessage) {
    super(`${statusMessage} (HTTP ${statusCode})`);
  }
}

interface Page extends Pick<RequestOptions, "method" | "path"> {
  readonly login?: Login | null;
  readonly signal: AbortSignal;
}

/** Sends a request without a body, on a connection of its own, because a pooled one could outlive the command. */
export async function requestAlong(
  { address, member }: Route,
  tls: Tls | null,
  { login = null, signal, ...target }: Page,
): Promise<IncomingMessage> {
  // A password goes unencrypted only to an address that has answered unencrypted, as a relay has by its upgrade. A node
  // with TLS closes the connection, and a proxy with TLS redirects or answers with 400.
  if (login !== null && tls === null && member === undefined) {
    const answer = await requestAlong({ address }, null, { path: "/health", signal });
    const { statusCode = 0 } = answer;
    if (statusCode >= 300 && statusCode <= 400) return answer;
    answer.destroy();
  }
  const page = { ...target, auth: login && `${login.user}:${login.password}` };
  const parts = splitAddress(address);
  if (parts === null) throw new Error(`${address} is not HOST:PORT`);
  const start = await requestOver(tls);
  return new Promise((resolve, reject) => {
    const send = (request: ClientRequest) => request.on("error", reject).end();
    const dial = { ...parts, signal, agent: false, lookup: NAMES.lookup };
    if (member === undefined) return void send(start({ ...dial, ...page }, resolve));
    // A relay begins like a client's WebSocket upgrade, but names the member. The node then copies the connection's
    // bytes to that member. An ordinary response in place of the upgrade is a refusal.
    const headers = { connection: "upgrade", upgrade: "websocket", "x-raftkv-member": member };
    const upgrade = start({ ...dial, path: "/v1/client", headers }, (response) => {
      response.destroy();
      reject(new RelayRefused(response));
    });
    // The socket already has TLS if that is in use, so the real request must not add a second layer.
    send(upgrade).once("upgrade", (_response, socket) =>
      send(requestInClear({ ...parts, ...page, signal, createConnection: () => socket }, resolve)),
    );
  });
}
