import { readFileSync } from "node:fs";
import { request } from "node:https";
import type { TLSSocket } from "node:tls";
import { pemFile } from "@raftkv/kit";

/** Settings of a node whose client address speaks TLS. */
export const CLIENT_TLS = { certFile: pemFile("server"), keyFile: pemFile("server-key") };
/** The same, and clients must show a certificate. */
export const CLIENT_MUTUAL_TLS = { ...CLIENT_TLS, clientCertAuth: "true", trustedCaFile: pemFile("ca") };
export const PEER_TLS = {
  peerCertFile: pemFile("server"),
  peerKeyFile: pemFile("server-key"),
  peerTrustedCaFile: pemFile("ca"),
};

/** Returns a client's TLS options: the trusted CA, and the named certificate unless `name` is null. */
export function clientTls(name: string | null = "client") {
  const ca = readFileSync(pemFile("ca"));
  if (name === null) return { ca };
  return { ca, cert: readFileSync(pemFile(name)), key: readFileSync(pemFile(`${name}-key`)) };
}

export interface HttpsAnswer {
  readonly status: number;
  readonly body: string;
  /** The name in the server's certificate. */
  readonly server: string;
}

/** Sends one HTTPS GET over a new connection. */
export function getSecurely(
  endpoint: string,
  path: string,
  tls: ReturnType<typeof clientTls>,
): Promise<HttpsAnswer> {
  const [host, port] = endpoint.split(":");
  return new Promise((resolve, reject) => {
    const asked = request({ host, port, path, agent: false, ...tls }, (response) => {
      const { socket, statusCode = 0 } = response;
      const { subject } = (socket as TLSSocket).getPeerCertificate();
      let body = "";
      response.setEncoding("utf8").on("data", (text: string) => (body += text));
      response.once("end", () => resolve({ status: statusCode, body, server: String(subject.CN) }));
    });
    asked.once("error", reject);
    asked.end();
  });
}
