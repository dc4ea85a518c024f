import { X509Certificate, constants, createPrivateKey } from "node:crypto";
import type { KeyObject } from "node:crypto";
import { readFileSync } from "node:fs";
import { isIP } from "node:net";
import { createSecureContext } from "node:tls";
import type { SecureContext, SecureContextOptions, Server } from "node:tls";
import { PemError, trusting, wholeCertificates } from "@raftkv/protocol/pem";
import { certificateEndOf } from "./certificate-end.js";
import type { CertificateEnd } from "./certificate-end.js";
import { ConfigurationError } from "../settings.js";

/** A file, and the setting that named it. */
export interface NamedFile {
  /** The flag, environment variable or config file line that named the file. */
  readonly setting: string;
  /** An absolute path. */
  readonly path: string;
}

/** The TLS files for one of the node's addresses. */
export interface CertificateFiles {
  /** The kind of party that connects to this address. */
  readonly who: "clients" | "members";
  /** The node's certificate. */
  readonly cert: NamedFile;
  /** The private key of that certificate. */
  readonly key: NamedFile;
  /** The CA that must have signed the other side's certificate, or null if no certificate is required. */
  readonly ca: NamedFile | null;
}

export interface Certificates {
  readonly certificate: X509Certificate;
  readonly end: CertificateEnd;
  /** The TLS options, shared by the servers and by `context`. */
  readonly contextOptions: SecureContextOptions & { readonly cert: Buffer; readonly ca?: Buffer };
  /** The context for outgoing connections. */
  readonly context: SecureContext;
}

/** Extended key usages (RFC 5280, 4.2.1.12). A certificate that lists none may be used for any purpose. */
const SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";

/** The read errors that waiting will not fix. A missing file, by contrast, may be mounted or fetched shortly. */
const PERMANENT_FAULTS = new Set(["EACCES", "EPERM", "EISDIR", "ENOTDIR", "ELOOP", "ENAMETOOLONG"]);

/** @throws {ConfigurationError} with the setting, the file and the problem. */
export function readCertificates({ ca, cert, key, who }: CertificateFiles): Certificates {
  const certPem = certificatesIn(cert);
  const keyPem = readPemFile(key);
  const certificate = new X509Certificate(certPem);
  checkUsage(cert, certificate, who);
  if (!certificate.checkPrivateKey(privateKeyIn(key, keyPem)))
    throw fileError(key, `the private key of the certificate in ${cert.path}`);
  const caPem = ca === null ? null : certificatesIn(ca);
  const contextOptions: Certificates["contextOptions"] = {
    cert: certPem,
    key: keyPem,
    ...(caPem === null ? {} : trusting(caPem)),
    minVersion: "TLSv1.2",
    // Session tickets are disabled so that every connection is verified against the current CA. Node.js would trust a
    // session resumed from a ticket even without a certificate. Disabling tickets costs little, as connections are
    // long-lived. Renegotiation is disabled because in TLS 1.2 it can replace the verified certificate.
    secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
  };
  return {
    certificate,
    contextOptions,
    context: contextOf(cert, contextOptions),
    end: certificateEndOf(certPem, caPem),
  };
}

/** Returns the same certificate and key with another CA file. */
export function withCa(old: Certificates, ca: Buffer): Certificates {
  const contextOptions = { ...old.contextOptions, ...trusting(ca) };
  const end = certificateEndOf(contextOptions.cert, ca);
  return { ...old, contextOptions, context: createSecureContext(contextOptions), end };
}

/**
 * Applies `allowPartialTrustChain` to a server, until its context is replaced. Node.js drops that option for servers,
 * so this sets it on the private context. If that goes away, a CA file needs its root.
 */
export function withPartialChains<Tls extends Server>(server: Tls, options: SecureContextOptions): Tls {
  const { _sharedCreds: shared } = server as { _sharedCreds?: SecureContext };
  if (options.allowPartialTrustChain === true)
    (shared?.context as { setAllowPartialTrustChain?(): void } | undefined)?.setAllowPartialTrustChain?.();
  return server;
}

/** Returns warnings about certificate problems that let the node start but make others refuse to connect. */
export function warningsAbout(
  { cert, who }: CertificateFiles,
  { certificate }: Certificates,
  host: string,
): readonly string[] {
  const warnings: string[] = [];
  if (expiryOf(certificate) <= Date.now())
    warnings.push(`the certificate in ${cert.path} expired on ${certificate.validTo}: ${who} refuse it`);
  if (!isServerOf(certificate, host))
    warnings.push(`the certificate in ${cert.path} is not for ${host}, where ${who} connect: they refuse it`);
  return warnings;
}

/** Returns true if the certificate allows server use (serverAuth), as every member's certificate must. */
export function isForServers(certificate: X509Certificate): boolean {
  return isFor(certificate, SERVER_AUTH);
}

/** Returns true if a server at `host` could use the certificate. */
export function isServerOf(certificate: X509Certificate, host: string): boolean {
  const name = isIP(host) === 0 ? certificate.checkHost(host.replace(/\.$/, "")) : certificate.checkIP(host);
  return name !== undefined && isForServers(certificate);
}

function isFor({ keyUsage }: X509Certificate, usage: string): boolean {
  const usages: readonly string[] | undefined = keyUsage;
  return usages === undefined || usages.includes(usage);
}

/** Returns the expiry time in Unix milliseconds. */
export function expiryOf({ validTo }: X509Certificate): number {
  return Date.parse(validTo);
}

function readPemFile(file: NamedFile): Buffer {
  let bytes: Buffer;
  try {
    bytes = readFileSync(file.path);
  } catch (error) {
    const { code = "EIO" } = error as NodeJS.ErrnoException;
    const mayPass = !PERMANENT_FAULTS.has(code);
    throw fileError(file, `a file that can be read, and that fails with ${code}`, { mayPass });
  }
  if (bytes.includes("-----BEGIN ")) return bytes;
  // The file may be empty only briefly, because tools that fetch secrets create a file before filling it.
  throw fileError(file, "a file in PEM, with a line -----BEGIN …", { mayPass: bytes.length === 0 });
}

function certificatesIn(file: NamedFile): Buffer {
  try {
    return wholeCertificates(readPemFile(file));
  } catch (error) {
    throw error instanceof PemError
      ? fileError(file, `a certificate in PEM, or several: ${error.message}`)
      : error;
  }
}

function privateKeyIn(file: NamedFile, pem: Buffer): KeyObject {
  try {
    return createPrivateKey(pem);
  } catch (error) {
    throw fileError(file, `a private key in PEM, without a passphrase: ${(error as Error).message}`);
  }
}

/** A member uses one certificate for incoming and outgoing connections, so it needs both usages. */
function checkUsage(file: NamedFile, certificate: X509Certificate, who: CertificateFiles["who"]): void {
  if (isForServers(certificate) && (who === "clients" || isFor(certificate, CLIENT_AUTH))) return;
  const names = who === "clients" ? "serverAuth" : "serverAuth and clientAuth";
  throw fileError(file, `a certificate with ${names} in its extended key usage, or without that extension`);
}

/** Creates the context. OpenSSL may still reject the files here, for example if the key is too short. */
function contextOf(file: NamedFile, options: SecureContextOptions): SecureContext {
  try {
    return createSecureContext(options);
  } catch (error) {
    throw fileError(file, `a certificate that OpenSSL takes: ${(error as Error).message}`);
  }
}

function fileError(
  { path, setting }: NamedFile,
  allowed: string,
  { mayPass = false } = {},
): ConfigurationError {
  return new ConfigurationError(setting, path, allowed, { mayPass });
}
