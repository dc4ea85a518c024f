import { isIP } from "node:net";
import { createSecureContext } from "node:tls";
import type { SecureContext } from "node:tls";
import { isUint8Array } from "node:util/types";
import { RaftKvError } from "@raftkv/protocol";
import { trusting, wholeCertificates } from "@raftkv/protocol/pem";
import type { Bytes } from "../base/bytes.js";
import { CLIENT_FILES, endpointsInFile } from "./endpoint-list.js";
import { refuseUnknownFields } from "./option-names.js";
import type { GivenConnectOptions } from "./options.js";

/**
 * The TLS settings of a client. Certificates and keys are PEM contents, not file names. A malformed certificate causes
 * INVALID_ARGUMENT.
 */
export interface TlsOptions {
  /**
   * The CA that signed the nodes' certificates, which may be an intermediate. Defaults to the CAs that Node.js trusts,
   * including `NODE_EXTRA_CA_CERTS`.
   */
  readonly ca?: Bytes | undefined;
  /** The client's certificate, for nodes that run with `--client-cert-auth`. It requires `key`. */
  readonly cert?: Bytes | undefined;
  /** The private key of `cert`. */
  readonly key?: Bytes | undefined;
  /** The host name to verify in a node's certificate, for example behind a tunnel. Defaults to the dialed address. */
  readonly serverName?: string | undefined;
  /** Verifies the nodes' certificates. Defaults to true. If false, an attacker can read and modify all traffic. */
  readonly rejectUnauthorized?: boolean | undefined;
}

/** The TLS options of one connection, named as in `tls.connect`. */
export interface SecureDial {
  readonly secureContext: SecureContext;
  readonly rejectUnauthorized: boolean;
  readonly servername?: string | undefined;
}

/**
 * Returns a function that supplies the TLS options for each new connection. If `tls` is a function, it is called each
 * time, so that certificates can be rotated. If that call throws or returns unusable certificates, the previous
 * certificates stay in use and the process gets one warning per reason.
 * @throws {RaftKvError} INVALID_ARGUMENT if the initial certificates are unusable.
 */
export function toSecureDial(tls: TlsOptions | (() => TlsOptions)): () => SecureDial {
  if (typeof tls !== "function") {
    const dial = readTls(tls);
    return () => dial;
  }
  let dial = readTls(tls());
  let lastWarnedReason: string | null = null;
  return () => {
    try {
      dial = readTls(tls());
      lastWarnedReason = null;
    } catch (error) {
      const reason = (error as Partial<Error> | null | undefined)?.message ?? String(error);
      // Warn, because requests keep working with the old certificates, and the problem would otherwise go unnoticed
      // until they expire.
      if (reason !== lastWarnedReason)
        process.emitWarning(`certificates are not renewed, the old ones stay: ${reason}`, {
          code: "RAFTKV_TLS_NOT_RENEWED",
        });
      lastWarnedReason = reason;
    }
    return dial;
  };
}

/** Adds what a folder from `raftkv setup` has to the options, which take precedence. Each connection rereads its files. */
export function withClientDir(clientDir: string, { endpoints, tls }: GivenConnectOptions) {
  // These modules are loaded only now, because importing them would slow down the start of every program.
  const folder = process.getBuiltinModule("node:path").resolve(clientDir);
  const read = (file: keyof typeof CLIENT_FILES): string => {
    try {
      return process.getBuiltinModule("node:fs").readFileSync(`${folder}/${CLIENT_FILES[file]}`, "utf8");
    } catch (cause) {
      const message = `clientDir must be a folder such as raftkv-setup/clients/root: ${(cause as Error).message}`;
      throw new RaftKvError("INVALID_ARGUMENT", message, { cause });
    }
  };
  const given = () => (typeof tls === "function" ? tls() : tls);
  return {
    endpoints: endpoints ?? endpointsInFile(read("endpoints")),
    tls: () => ({ ca: read("ca"), cert: read("cert"), key: read("key"), ...given() }),
  };
}

function readTls(tls: TlsOptions): SecureDial {
  if (typeof tls !== "object" || tls === null || "then" in tls)
    throw invalid("an object with ca, cert and key is expected, or a function that returns one");
  refuseUnknownFields("tls", tls, ["ca", "cert", "key", "serverName", "rejectUnauthorized"]);
  const { rejectUnauthorized = true, serverName } = tls;
  const ca = certificatesOf("ca", tls.ca);
  const cert = certificatesOf("cert", tls.cert);
  const key = pemOf("key", tls.key);
  if ((cert === null) !== (key === null)) throw invalid("cert and key must be given together");
  if (serverName !== undefined && !isHostName(serverName))
    throw invalid(`serverName is ${JSON.stringify(serverName)}: a host's name is expected`);
  return {
    secureContext: contextOf(ca, cert, key),
    // This is always set, so that NODE_TLS_REJECT_UNAUTHORIZED cannot override it.
    rejectUnauthorized: rejectUnauthorized ?? true,
    ...(serverName === undefined ? {} : { servername: serverName }),
  };
}

/** An IP address is not a valid TLS server name (RFC 6066, §3). */
function isHostName(name: unknown): boolean {
  return typeof name === "string" && name !== "" && isIP(name) === 0;
}

function pemOf(name: string, pem: unknown): Buffer | null {
  if (pem === undefined || pem === null) return null;
  if (typeof pem !== "string" && !isUint8Array(pem))
    throw invalid(`${name} is ${typeof pem}: PEM is expected, as a string or a Buffer`);
  const bytes = Buffer.from(pem);
  if (!bytes.includes("-----BEGIN "))
    throw invalid(`${name} is not PEM: pass the file's contents, not its name`);
  return bytes;
}

function certificatesOf(name: string, given: unknown): Buffer | null {
  const pem = pemOf(name, given);
  try {
    return pem === null ? null : wholeCertificates(pem);
  } catch (error) {
    throw invalid(`${name} cannot be used: ${(error as Error).message}`, error);
  }
}

function contextOf(ca: Buffer | null, cert: Buffer | null, key: Buffer | null): SecureContext {
  try {
    return createSecureContext({
      minVersion: "TLSv1.2",
      ...(ca === null ? {} : trusting(ca)),
      ...(cert === null || key === null ? {} : { cert, key }),
    });
  } catch (error) {
    throw invalid((error as Error).message, error);
  }
}

function invalid(what: string, cause?: unknown): RaftKvError {
  return new RaftKvError("INVALID_ARGUMENT", `tls: ${what}`, { cause });
}
