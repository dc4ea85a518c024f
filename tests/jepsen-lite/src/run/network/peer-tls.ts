import { readFileSync } from "node:fs";
import { TLSSocket, connect, createSecureContext } from "node:tls";
import type { PeerTls } from "@raftkv/chaos";
import { pemFile } from "@raftkv/kit";

const FILES = { cert: pemFile("server"), key: pemFile("server-key"), ca: pemFile("ca") };

/** These variables make the members use mutual TLS with each other. */
export const PEER_TLS_SETTINGS = {
  RAFTKV_PEER_CERT_FILE: FILES.cert,
  RAFTKV_PEER_KEY_FILE: FILES.key,
  RAFTKV_PEER_TRUSTED_CA_FILE: FILES.ca,
};

/** The proxies show the members' own certificate to both sides. */
export function peerTls(): PeerTls {
  const secureContext = createSecureContext({
    cert: readFileSync(FILES.cert),
    key: readFileSync(FILES.key),
    ca: readFileSync(FILES.ca),
  });
  return {
    accept: (inner) => new TLSSocket(inner, { isServer: true, secureContext }).on("error", () => {}),
    dial: (port, host) => connect({ port, host, secureContext }),
  };
}
