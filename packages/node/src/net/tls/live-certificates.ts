import { statSync } from "node:fs";
import { createServer } from "node:https";
import type { Server, ServerOptions } from "node:https";
import type { SecureContext } from "node:tls";
import { formatHostPort, isLoopback } from "../../settings/host-port.js";
import type { HostPort } from "../../settings/host-port.js";
import type { Logger } from "../../log-lines/logger.js";
import type { CertificateEnd } from "../../settings/tls/certificate-end.js";
import {
  readCertificates,
  warningsAbout,
  withCa,
  withPartialChains,
} from "../../settings/tls/certificates.js";
import type { CertificateFiles, Certificates } from "../../settings/tls/certificates.js";
import type { NodeOptions } from "../../settings/node-options.js";
import { WRONG_HOST, refusalOf } from "./trial-handshake.js";

/** The `tls.connect` options for connecting to another member. */
export interface MemberDial {
  readonly secureContext: SecureContext;
  readonly rejectUnauthorized: true;
}

/** Holds the certificates of one address, and reloads them for new connections when their files change. */
export class LiveCertificates {
  /** Says why the old certificate stays in use although its file holds a new one. It is null otherwise. */
  whyKept: string | null = null;
  /** Says why the renewed certificate fails its trial, if the old one was no better. It is null otherwise. */
  whyFailing: string | null = null;
  /** Says why the files cannot be loaded, so that the node would not start again. It is null otherwise. */
  whyNotLoaded: string | null = null;
  /** The attempt to load new files that is in progress, if any. It never rejects. */
  renewal: Promise<void> | null = null;
  readonly #files: CertificateFiles;
  /** The host that clients or peers connect to, which the certificate should cover. */
  readonly #advertisedHost: string;
  readonly #checkMs: number;
  /** The advertised peer host if these are the members' files, which the client address may share. Only they are tried. */
  readonly #peerHost: string | null;
  readonly #logger: Logger;
  #certificates: Certificates;
  readonly #servers: Server[] = [];
  /** The files' fingerprint when they were loaded, or null after an attempt that did not take them. */
  #loadedFingerprint: string | null;
  /** The files' fingerprint at the last check. */
  #checkedFingerprint: string;
  #checkedAtMs = 0;
  #loggedFailure = "";
  #loggedWarnings: readonly string[] = [];

  private constructor(files: CertificateFiles, advertisedHost: string, options: NodeOptions, logger: Logger) {
    const { ca, cert } = options.peerCertificates ?? {};
    const hasMembersFiles = files.cert.path === cert?.path && files.ca?.path === ca?.path;
    this.#peerHost = hasMembersFiles ? options.advertisePeer.host : null;
    this.#files = files;
    this.#advertisedHost = advertisedHost;
    this.#checkMs = options.certCheckMs;
    this.#logger = logger;
    this.#loadedFingerprint = fingerprintOf(files);
    this.#checkedFingerprint = this.#loadedFingerprint;
    this.#certificates = readCertificates(files);
    this.#logWarnings();
  }

  /** Returns null if the client address does not use TLS. @throws {ConfigurationError} if a file is unusable. */
  static ofClientAddress(options: NodeOptions, logger: Logger): LiveCertificates | null {
    const { advertiseClient, clientCertificates: files, listenClient } = options;
    warnIfUnprotected("clients", files, listenClient, logger);
    return files === null ? null : new LiveCertificates(files, advertiseClient.host, options, logger);
  }

  /** Returns null if the peer address does not use TLS. @throws {ConfigurationError} if a file is unusable. */
  static ofPeerAddress(options: NodeOptions, logger: Logger): LiveCertificates | null {
    const { advertisePeer, listenPeer, peerCertificates: files } = options;
    warnIfUnprotected("members", files, listenPeer, logger);
    return files === null ? null : new LiveCertificates(files, advertisePeer.host, options, logger);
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

  createServer(options: ServerOptions): Server {
    const { contextOptions } = this.#certificates;
    // With `rejectUnauthorized`, Node.js would silently drop a connection with an untrusted certificate. The option is
    // off so that ConnectionGate can reject the connection with an explanation.
    const verification = { requestCert: this.areWanted, rejectUnauthorized: false };
    const server = createServer({ ...options, ...contextOptions, ...verification });
    this.#servers.push(withPartialChains(server, contextOptions));
    return server;
  }

  look(nowMs: number): void {
    if (nowMs - this.#checkedAtMs < this.#checkMs || this.renewal !== null) return;
    this.#checkedAtMs = nowMs;
    const fingerprint = fingerprintOf(this.#files);
    // A renewal writes several files one by one, so reload only once all files have been unchanged for one interval.
    const isSettled = fingerprint === this.#checkedFingerprint;
    this.#checkedFingerprint = fingerprint;
    if (isSettled && fingerprint !== this.#loadedFingerprint)
      this.renewal = this.#renew(fingerprint).finally(() => (this.renewal = null));
    else this.#logWarnings();
  }

  async #renew(fingerprint: string): Promise<void> {
    const { cert, who } = this.#files;
    const { path } = cert;
    // The attempts go on, because a read error can pass, and time alone can make a certificate valid or invalid.
    this.#loadedFingerprint = null;
    try {
      const renewed = readCertificates(this.#files);
      const [certificates, fault] = await this.#choose(renewed);
      for (const server of this.#servers) {
        server.setSecureContext(certificates.contextOptions);
        withPartialChains(server, certificates.contextOptions);
      }
      this.whyNotLoaded = null;
      this.#certificates = certificates;
      [this.whyFailing, this.whyKept] = certificates === renewed ? [fault, null] : [null, fault];
      if (fault === null) {
        this.#loadedFingerprint = fingerprint;
        const { validTo } = certificates.certificate;
        const text = `the certificate for ${who} is renewed, and valid until ${validTo}`;
        this.#logger.info({ path, validTo }, text);
      }
    } catch (error) {
      this.whyNotLoaded = `it could not start with the new files: ${(error as Error).message}`;
      const text = `the certificate for ${who} is not renewed, the old one stays: ${(error as Error).message}`;
      if (this.#loggedFailure !== fingerprint + text) this.#logger.error({ path }, text);
      this.#loggedFailure = fingerprint + text;
    }
    this.#logWarnings();
  }

  /** Returns the new certificate and its fault, or the old one with the new CA file if that gets further in a handshake. */
  async #choose(renewed: Certificates): Promise<[Certificates, string | null]> {
    const { ca } = renewed.contextOptions;
    if (this.#peerHost === null || ca === undefined) return [renewed, null];
    const host = this.#advertisedHost;
    const refusal = await refusalOf(renewed.contextOptions, host);
    // A certificate that members can use is this node's own. Clients get it too, since they may dial the same name.
    if (refusal === null || (await refusalOf(renewed.contextOptions, this.#peerHost)) === null)
      return [renewed, null];
    const old = withCa(this.#certificates, ca);
    const ofOld = await refusalOf(old.contextOptions, host);
    // A certificate for another host replaces an old one that fails too, since others may dial this node by another name.
    if (ofOld !== null && refusal === WRONG_HOST) return [renewed, null];
    const { ca: caFile, cert } = this.#files;
    const what = refusal === WRONG_HOST ? `is not for ${host}` : `fails with the CAs in ${caFile?.path}`;
    return [
      ofOld === null || ofOld === WRONG_HOST ? old : renewed,
      `the new one in ${cert.path} ${what} (${refusal})`,
    ];
  }

  /** Logs each new warning once, for example when the certificate expires while the node runs. */
  #logWarnings(): void {
    const warnings = [...warningsAbout(this.#files, this.#certificates, this.#advertisedHost)];
    if (this.whyKept !== null)
      warnings.push(`the old certificate for ${this.#files.who} stays: ${this.whyKept}`);
    if (this.whyFailing !== null) warnings.push(`members may refuse this certificate: ${this.whyFailing}`);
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
