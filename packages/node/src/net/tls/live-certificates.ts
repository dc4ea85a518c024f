import { statSync } from "node:fs";
import { createServer } from "node:https";
import type { Server, ServerOptions } from "node:https";
import type { SecureContext } from "node:tls";
import { formatHostPort, isLoopback } from "../../settings/host-port.js";
import type { HostPort } from "../../settings/host-port.js";
import type { Logger } from "../../log-lines/logger.js";
import type { NodeOptions } from "../../settings/options.js";
import type { CertificateEnd } from "../../settings/certificate-end.js";
import { readCertificates, warningsAbout } from "../../settings/certificates.js";
import type { CertificateFiles, Certificates } from "../../settings/certificates.js";

/** The `tls.connect` options for connecting to another member. */
export interface MemberDial {
  readonly secureContext: SecureContext;
  readonly rejectUnauthorized: true;
}

/** Holds the certificates of one address, and reloads them for new connections when their files change. */
export class LiveCertificates {
  readonly #files: CertificateFiles;
  /** The host that clients or peers connect to, which the certificate should cover. */
  readonly #advertisedHost: string;
  readonly #checkMs: number;
  readonly #logger: Logger;
  #certificates: Certificates;
  #server: Server | null = null;
  /** The files' fingerprint at the last attempt to load them, even a failed one. */
  #loadedFingerprint: string;
  /** The files' fingerprint at the last check. */
  #checkedFingerprint: string;
  #checkedAtMs = 0;
  #loggedWarnings: readonly string[] = [];

  private constructor(files: CertificateFiles, advertisedHost: string, checkMs: number, logger: Logger) {
    this.#files = files;
    this.#advertisedHost = advertisedHost;
    this.#checkMs = checkMs;
    this.#logger = logger;
    this.#loadedFingerprint = fingerprintOf(files);
    this.#checkedFingerprint = this.#loadedFingerprint;
    this.#certificates = readCertificates(files);
    this.#logWarnings();
  }

  /** Returns null if the client address does not use TLS. @throws {ConfigurationError} if a file is unusable. */
  static ofClientAddress(options: NodeOptions, logger: Logger): LiveCertificates | null {
    const { advertiseClient, certCheckMs, clientCertificates: files, listenClient } = options;
    warnIfUnprotected("clients", files, listenClient, logger);
    return files === null ? null : new LiveCertificates(files, advertiseClient.host, certCheckMs, logger);
  }

  /** Returns null if the peer address does not use TLS. @throws {ConfigurationError} if a file is unusable. */
  static ofPeerAddress(options: NodeOptions, logger: Logger): LiveCertificates | null {
    const { advertisePeer, certCheckMs, listenPeer, peerCertificates: files } = options;
    warnIfUnprotected("members", files, listenPeer, logger);
    return files === null ? null : new LiveCertificates(files, advertisePeer.host, certCheckMs, logger);
  }

  get expiresAtMs(): number {
    return this.end.atMs;
  }

  get end(): CertificateEnd {
    return this.#certificates.end;
  }

  /** Whether incoming connections must present a certificate. */
  get areWanted(): boolean {
    return this.#files.ca !== null;
  }

  get memberDial(): MemberDial {
    // `rejectUnauthorized` is explicit so that NODE_TLS_REJECT_UNAUTHORIZED cannot turn verification off.
    return { secureContext: this.#certificates.context, rejectUnauthorized: true };
  }

  /** Creates the address's server. Call this only once, because renewals update only the latest server. */
  createServer(options: ServerOptions): Server {
    const { contextOptions } = this.#certificates;
    // With `rejectUnauthorized`, Node.js would silently drop a connection with an untrusted certificate. The option is
    // off so that ConnectionGate can reject the connection with an explanation.
    const verification = { requestCert: this.areWanted, rejectUnauthorized: false };
    this.#server = createServer({ ...options, ...contextOptions, ...verification });
    return this.#server;
  }

  look(nowMs: number): void {
    if (nowMs - this.#checkedAtMs < this.#checkMs) return;
    this.#checkedAtMs = nowMs;
    const fingerprint = fingerprintOf(this.#files);
    // A renewal writes several files one by one, so reload only once all files have been unchanged for one interval.
    const isSettled = fingerprint === this.#checkedFingerprint;
    this.#checkedFingerprint = fingerprint;
    if (isSettled && fingerprint !== this.#loadedFingerprint) this.#renew(fingerprint);
    this.#logWarnings();
  }

  #renew(fingerprint: string): void {
    const { cert, who } = this.#files;
    const { path } = cert;
    this.#loadedFingerprint = fingerprint;
    try {
      const certificates = readCertificates(this.#files);
      this.#server?.setSecureContext(certificates.contextOptions);
      this.#certificates = certificates;
    } catch (error) {
      const why = (error as Error).message;
      this.#logger.error({ path }, `the certificate for ${who} is not renewed, the old one stays: ${why}`);
      return;
    }
    const { validTo } = this.#certificates.certificate;
    this.#logger.info({ path, validTo }, `the certificate for ${who} is renewed, and valid until ${validTo}`);
  }

  /** Logs each new warning once, for example when the certificate expires while the node runs. */
  #logWarnings(): void {
    const warnings = warningsAbout(this.#files, this.#certificates, this.#advertisedHost);
    for (const warning of warnings)
      if (!this.#loggedWarnings.includes(warning))
        this.#logger.warn({ path: this.#files.cert.path }, warning);
    this.#loggedWarnings = warnings;
  }
}

/** Warns about an unprotected address, so that a misspelled environment variable cannot disable TLS unnoticed. */
function warnIfUnprotected(
  who: CertificateFiles["who"],
  files: CertificateFiles | null,
  listen: HostPort,
  logger: Logger,
): void {
  if (isLoopback(listen.host) || (files !== null && files.ca !== null)) return;
  const address = formatHostPort(listen);
  const how = files === null ? "without TLS (--insecure)" : "without a certificate (see --client-cert-auth)";
  logger.warn({ address }, `${who} connect to ${address} ${how}: anyone can connect`);
}

/** Returns a fingerprint that changes when any of the files is written, replaced, removed or has its mode changed. */
function fingerprintOf({ ca, cert, key }: CertificateFiles): string {
  return [cert, key, ...(ca === null ? [] : [ca])].map(({ path }) => fileFingerprint(path)).join();
}

function fileFingerprint(path: string): string {
  try {
    const { ctimeMs, ino, size } = statSync(path);
    return `${ino}/${size}/${ctimeMs}`;
  } catch (error) {
    return String((error as NodeJS.ErrnoException).code);
  }
}
