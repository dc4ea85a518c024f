import { X509Certificate, constants, createPrivateKey } from "node:crypto";
import type { KeyObject } from "node:crypto";
import { readFileSync } from "node:fs";
import { isIP } from "node:net";
import { createSecureContext } from "node:tls";
import type { SecureContext, SecureContextOptions } from "node:tls";
import { PemError, wholeCertificates } from "@raftkv/protocol/pem";
import { ConfigurationError } from "./settings.js";

/** A file as whoever started the node has named it. */
export interface NamedFile {
  /** The flag, the variable, or the place in a file of settings. */
  readonly setting: string;
  /** Absolute. */
  readonly path: string;
}

/** Where the certificates of one address are. */
export interface CertificateFiles {
  /** Who connects there. */
  readonly who: "clients" | "members";
  readonly cert: NamedFile;
  readonly key: NamedFile;
  /** Of whom they must show a certificate; null: they need not have one. */
  readonly ca: NamedFile | null;
}

/** What the files held when they were read. */
export interface Certificates {
  readonly certificate: X509Certificate;
  /** The one form in which they are handed to Node.js: for servers, and for the context. */
  readonly contextOptions: SecureContextOptions;
  /** For connections to others. */
  readonly context: SecureContext;
}

/** Extended key usages (RFC 5280, 4.2.1.12). A certificate that names none may be used for everything. */
const SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";

/** Why a file cannot be read, where waiting does not help. One that is missing may be mounted or fetched a moment later. */
const LASTING_FAULTS = new Set(["EACCES", "EPERM", "EISDIR", "ENOTDIR", "ELOOP", "ENAMETOOLONG"]);

/** @throws {ConfigurationError} names the setting, the file, and what it must be. */
export function readCertificates({ ca, cert, key, who }: CertificateFiles): Certificates {
  const certPem = certificatesIn(cert);
  const keyPem = read(key);
  const certificate = new X509Certificate(certPem);
  checkUsage(cert, certificate, who);
  if (!certificate.checkPrivateKey(privateKeyIn(key, keyPem)))
    throw wrong(key, `the private key of the certificate in ${cert.path}`);
  const contextOptions: SecureContextOptions = {
    cert: certPem,
    key: keyPem,
    ...(ca === null ? {} : { ca: certificatesIn(ca) }),
    minVersion: "TLSv1.2",
    // Without tickets nobody resumes a session: whoever connects is looked at by the CA that holds now, and Node.js takes one that
    // resumes without a certificate for trusted. Connections last long, so there is nothing to be saved. Nor may another certificate take
    // the place of the one that was looked at, as TLS 1.2 has it and Node.js allows.
    secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
  };
  return { certificate, contextOptions, context: contextOf(cert, contextOptions) };
}

/** What keeps nobody from starting, and others from connecting: to be told to whoever runs the node. */
export function remarksOn(
  { cert, who }: CertificateFiles,
  { certificate }: Certificates,
  advertisedHost: string,
): readonly string[] {
  const remarks: string[] = [];
  if (expiryOf(certificate) <= Date.now())
    remarks.push(`the certificate in ${cert.path} expired on ${certificate.validTo}: ${who} refuse it`);
  const host = advertisedHost.replace(/\.$/, "");
  const name = isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host);
  if (name === undefined)
    remarks.push(`the certificate in ${cert.path} is not for ${host}, where ${who} connect: they refuse it`);
  return remarks;
}

/** Those of members are, and those of clients need not be. */
export function isForServers(certificate: X509Certificate): boolean {
  return isFor(certificate, SERVER_AUTH);
}

function isFor({ keyUsage }: X509Certificate, usage: string): boolean {
  const usages: readonly string[] | undefined = keyUsage;
  return usages === undefined || usages.includes(usage);
}

/** In milliseconds since 1970. */
export function expiryOf({ validTo }: X509Certificate): number {
  return Date.parse(validTo);
}

function read(file: NamedFile): Buffer {
  let bytes: Buffer;
  try {
    bytes = readFileSync(file.path);
  } catch (error) {
    const { code = "EIO" } = error as NodeJS.ErrnoException;
    const mayPass = !LASTING_FAULTS.has(code);
    throw wrong(file, `a file that can be read, and that fails with ${code}`, { mayPass });
  }
  if (bytes.includes("-----BEGIN ")) return bytes;
  // Whoever fetches a secret makes the file first, and fills it then.
  throw wrong(file, "a file in PEM, with a line -----BEGIN …", { mayPass: bytes.length === 0 });
}

function certificatesIn(file: NamedFile): Buffer {
  try {
    return wholeCertificates(read(file));
  } catch (error) {
    throw error instanceof PemError
      ? wrong(file, `a certificate in PEM, or several: ${error.message}`)
      : error;
  }
}

function privateKeyIn(file: NamedFile, pem: Buffer): KeyObject {
  try {
    return createPrivateKey(pem);
  } catch (error) {
    throw wrong(file, `a private key in PEM, without a passphrase: ${(error as Error).message}`);
  }
}

/** Members show the same certificate to those that dial them and to those that they dial. */
function checkUsage(file: NamedFile, certificate: X509Certificate, who: CertificateFiles["who"]): void {
  if (isForServers(certificate) && (who === "clients" || isFor(certificate, CLIENT_AUTH))) return;
  const names = who === "clients" ? "serverAuth" : "serverAuth and clientAuth";
  throw wrong(file, `a certificate with ${names} in its extended key usage, or without that extension`);
}

/** OpenSSL has the last word, as on keys that are too short. */
function contextOf(file: NamedFile, options: SecureContextOptions): SecureContext {
  try {
    return createSecureContext(options);
  } catch (error) {
    throw wrong(file, `a certificate that OpenSSL takes: ${(error as Error).message}`);
  }
}

function wrong({ path, setting }: NamedFile, allowed: string, { mayPass = false } = {}): ConfigurationError {
  return new ConfigurationError(setting, path, allowed, { mayPass });
}
