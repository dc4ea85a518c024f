import { statSync } from "node:fs";
import { createServer } from "node:https";
import type { Server, ServerOptions } from "node:https";
import type { SecureContext } from "node:tls";
import { formatHostPort, isLoopback } from "../../settings/host-port.js";
import type { HostPort } from "../../settings/host-port.js";
import type { Logger } from "../../log-lines/logger.js";
import type { NodeOptions } from "../../settings/options.js";
import { expiryOf, readCertificates, remarksOn } from "../../settings/certificates.js";
import type { CertificateFiles, Certificates } from "../../settings/certificates.js";

/** What another member is dialled with, under the names that `tls.connect` has for it. */
export interface MemberDial {
  readonly secureContext: SecureContext;
  readonly rejectUnauthorized: true;
}

/**
 * The certificates of one address as their files have them: renewed ones are taken over while the node runs, for all
 * connections that are made from then on.
 */
export class LiveCertificates {
  readonly #files: CertificateFiles;
  /** Where others are told to connect. */
  readonly #advertisedHost: string;
  readonly #checkMs: number;
  readonly #logger: Logger;
  #certificates: Certificates;
  #server: Server | null = null;
  /** How the files looked when they were read last. */
  #read: string;
  /** How they looked when they were looked at last. */
  #seen: string;
  #lookedAtMs = 0;
  /** What was told, and still holds. */
  #remarks: readonly string[] = [];

  private constructor(files: CertificateFiles, advertisedHost: string, checkMs: number, logger: Logger) {
    this.#files = files;
    this.#advertisedHost = advertisedHost;
    this.#checkMs = checkMs;
    this.#logger = logger;
    this.#read = looksOf(files);
    this.#seen = this.#read;
    this.#certificates = readCertificates(files);
    this.#remark();
  }

  /** Of the client address; null: it has none. @throws {ConfigurationError} a file cannot be used any more. */
  static ofClientAddress(options: NodeOptions, logger: Logger): LiveCertificates | null {
    const { advertiseClient, certCheckMs, clientCertificates: files, listenClient } = options;
    warnOfOpenDoor("clients", files, listenClient, logger);
    return files === null ? null : new LiveCertificates(files, advertiseClient.host, certCheckMs, logger);
  }

  /** Of the peer address, likewise. */
  static ofPeerAddress(options: NodeOptions, logger: Logger): LiveCertificates | null {
    const { advertisePeer, certCheckMs, listenPeer, peerCertificates: files } = options;
    warnOfOpenDoor("members", files, listenPeer, logger);
    return files === null ? null : new LiveCertificates(files, advertisePeer.host, certCheckMs, logger);
  }

  /** Of the certificate that is shown now, in milliseconds since 1970. */
  get expiresAtMs(): number {
    return expiryOf(this.#certificates.certificate);
  }

  /** Whether whoever connects must show a certificate. */
  get areWanted(): boolean {
    return this.#files.ca !== null;
  }

  get memberDial(): MemberDial {
    // Said in any case: the variable NODE_TLS_REJECT_UNAUTHORIZED is not to decide this.
    return { secureContext: this.#certificates.context, rejectUnauthorized: true };
  }

  /** The one server of this address. */
  createServer(options: ServerOptions): Server {
    const { contextOptions } = this.#certificates;
    // Those whose certificate it does not trust Node.js would cut without a word. So they come as far as the door, which tells
    // them why and lets them do nothing.
    const judging = { requestCert: this.areWanted, rejectUnauthorized: false };
    this.#server = createServer({ ...options, ...contextOptions, ...judging });
    return this.#server;
  }

  /** To be called now and then: looks at the files when it is time. */
  look(nowMs: number): void {
    if (nowMs - this.#lookedAtMs < this.#checkMs) return;
    this.#lookedAtMs = nowMs;
    const looks = looksOf(this.#files);
    // They are written one after the other: what has changed just now may be half of a renewal.
    const isSettled = looks === this.#seen;
    this.#seen = looks;
    if (isSettled && looks !== this.#read) this.#renew(looks);
    this.#remark();
  }

  #renew(looks: string): void {
    const { cert, who } = this.#files;
    const { path } = cert;
    this.#read = looks;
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

  /** Tells each once, also of a certificate that expires while the node runs. */
  #remark(): void {
    const remarks = remarksOn(this.#files, this.#certificates, this.#advertisedHost);
    for (const remark of remarks)
      if (!this.#remarks.includes(remark)) this.#logger.warn({ path: this.#files.cert.path }, remark);
    this.#remarks = remarks;
  }
}

/** At every start: a misspelt variable is no error, and would leave an address open without a word. */
function warnOfOpenDoor(
  who: CertificateFiles["who"],
  files: CertificateFiles | null,
  listen: HostPort,
  logger: Logger,
): void {
  if (isLoopback(listen.host) || (files !== null && files.ca !== null)) return;
  const address = formatHostPort(listen);
  const how = files === null ? "in the clear (--insecure)" : "and show no certificate (--client-cert-auth)";
  logger.warn({ address }, `${who} come to ${address} ${how}: nobody is kept out`);
}

/** Any other text once one of the files was written, replaced or removed, or may be read again. */
function looksOf({ ca, cert, key }: CertificateFiles): string {
  return [cert, key, ...(ca === null ? [] : [ca])].map(({ path }) => lookOf(path)).join();
}

function lookOf(path: string): string {
  try {
    const { ctimeMs, ino, size } = statSync(path);
    return `${ino}/${size}/${ctimeMs}`;
  } catch (error) {
    return String((error as NodeJS.ErrnoException).code);
  }
}
