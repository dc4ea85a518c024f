import { X509Certificate, createPrivateKey, generateKeyPairSync, randomBytes, webcrypto } from "node:crypto";
import type { KeyObject } from "node:crypto";
import { isIP } from "node:net";
import type * as X509 from "@peculiar/x509";

/** A certificate and its private key, both in PEM. */
export interface Credentials {
  readonly cert: string;
  readonly key: string;
}

/** Every TLS library supports this curve. */
const ALGORITHM = { name: "ECDSA", namedCurve: "P-256" };
const CA_LIFETIME_MS = 3650 * 86_400_000;
/** A certificate is valid from an hour ago, so that a machine whose clock is behind accepts it at once. */
const BACKDATE_MS = 3_600_000;
/** A member's certificate also covers loopback, for probes on its machine and for forwarded ports. */
const LOOPBACK_HOSTS = ["localhost", "127.0.0.1", "::1"];

type Library = typeof X509;

/** Loads the certificate library, which fails unless the Reflect polyfill has run first. */
async function loadLibrary(): Promise<Library> {
  await import("reflect-metadata");
  return import("@peculiar/x509");
}

function newKey(x509: Library): { readonly key: string; readonly publicKey: X509.PublicKey } {
  const { privateKey, publicKey } = generateKeyPairSync("ec", {
    namedCurve: ALGORITHM.namedCurve,
    publicKeyEncoding: { type: "spki", format: "pem" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
  return { key: privateKey, publicKey: new x509.PublicKey(publicKey) };
}

function signingKeyOf(key: KeyObject): Promise<webcrypto.CryptoKey> {
  const der = key.export({ type: "pkcs8", format: "der" });
  return webcrypto.subtle.importKey("pkcs8", der, ALGORITHM, false, ["sign"]);
}

/** A certificate authority. Its certificates have the extensions that RFC 5280 requires, so strict verifiers accept them. */
export class Authority {
  readonly credentials: Credentials;
  readonly #x509: Library;
  readonly #certificate: X509.X509Certificate;
  readonly #signingKey: webcrypto.CryptoKey;

  private constructor(x509: Library, credentials: Credentials, signingKey: webcrypto.CryptoKey) {
    this.credentials = credentials;
    this.#x509 = x509;
    this.#certificate = new x509.X509Certificate(new X509Certificate(credentials.cert).raw);
    this.#signingKey = signingKey;
  }

  static async create(): Promise<Authority> {
    const x509 = await loadLibrary();
    const { key, publicKey } = newKey(x509);
    const signingKey = await signingKeyOf(createPrivateKey(key));
    // The random part tells two CAs apart while a cluster moves from one to the other.
    const name = `CN=raftkv CA ${randomBytes(4).toString("hex")}`;
    const certificate = await x509.X509CertificateGenerator.create({
      subject: name,
      issuer: name,
      notBefore: new Date(Date.now() - BACKDATE_MS),
      notAfter: new Date(Date.now() + CA_LIFETIME_MS),
      publicKey,
      signingKey,
      extensions: [
        new x509.BasicConstraintsExtension(true, 0, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
        await x509.SubjectKeyIdentifierExtension.create(publicKey),
      ],
    });
    return new Authority(x509, { cert: `${certificate.toString("pem")}\n`, key }, signingKey);
  }

  /** @throws {Error} if the files are damaged, do not belong together, or have expired. */
  static async open(credentials: Credentials): Promise<Authority> {
    const certificate = new X509Certificate(credentials.cert);
    const key = createPrivateKey(credentials.key);
    if (!certificate.ca) throw new Error("the certificate is not that of a CA");
    if (!certificate.checkPrivateKey(key)) throw new Error("the key does not belong to the certificate");
    if (Date.parse(certificate.validTo) <= Date.now())
      throw new Error(`it expired on ${certificate.validTo}`);
    return new Authority(await loadLibrary(), credentials, await signingKeyOf(key));
  }

  /** A common name is a login, so a member's certificate has none: a member named `root` must not be that user. */
  issueForMember(name: string, hosts: readonly string[], lifetimeMs: number): Promise<Credentials> {
    const { ExtendedKeyUsage, ExtendedKeyUsageExtension, SubjectAlternativeNameExtension } = this.#x509;
    const names = [...new Set([...hosts, ...LOOPBACK_HOSTS])].map(
      (value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value }) as const,
    );
    return this.#issue([{ O: ["raftkv members"] }, { OU: [name] }], lifetimeMs, [
      new ExtendedKeyUsageExtension([ExtendedKeyUsage.serverAuth, ExtendedKeyUsage.clientAuth]),
      new SubjectAlternativeNameExtension(names),
    ]);
  }

  /** The certificate lacks `serverAuth`, so its holder cannot pose as a member. */
  issueForClient(user: string, lifetimeMs: number): Promise<Credentials> {
    const { ExtendedKeyUsage, ExtendedKeyUsageExtension } = this.#x509;
    const usage = new ExtendedKeyUsageExtension([ExtendedKeyUsage.clientAuth]);
    return this.#issue([{ CN: [user] }], lifetimeMs, [usage]);
  }

  /**
   * Signs a certificate again with new dates. The key stays, so a renewal replaces one file, and no reader can see a
   * certificate beside the wrong key.
   * @throws {Error} if the certificate is damaged, or was not signed by this CA.
   */
  renew(pem: string, lifetimeMs: number): Promise<string> {
    const oldCertificate = new X509Certificate(pem);
    if (!oldCertificate.verify(new X509Certificate(this.credentials.cert).publicKey))
      throw new Error("it was signed by another CA");
    const { extensions, publicKey, subjectName } = new this.#x509.X509Certificate(oldCertificate.raw);
    return this.#sign({ subject: subjectName, publicKey, extensions }, lifetimeMs);
  }

  /** Issues another CA's certificate anew. It gets a new key, because the old one may have leaked. */
  reissue(pem: string, lifetimeMs: number): Promise<Credentials> {
    const x509 = this.#x509;
    const { extensions, subjectName } = new x509.X509Certificate(new X509Certificate(pem).raw);
    const roleExtensions = extensions.filter(
      (extension) =>
        extension instanceof x509.ExtendedKeyUsageExtension ||
        extension instanceof x509.SubjectAlternativeNameExtension,
    );
    return this.#issue(subjectName, lifetimeMs, roleExtensions);
  }

  async #issue(
    subject: X509.JsonName | X509.Name,
    lifetimeMs: number,
    roleExtensions: X509.Extension[],
  ): Promise<Credentials> {
    const x509 = this.#x509;
    const { key, publicKey } = newKey(x509);
    const extensions = [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(this.#certificate.publicKey),
      ...roleExtensions,
    ];
    return { cert: await this.#sign({ subject, publicKey, extensions }, lifetimeMs), key };
  }

  async #sign(
    fields: { subject: X509.JsonName | X509.Name; publicKey: X509.PublicKey; extensions: X509.Extension[] },
    lifetimeMs: number,
  ): Promise<string> {
    const certificate = await this.#x509.X509CertificateGenerator.create({
      ...fields,
      issuer: this.#certificate.subjectName,
      notBefore: new Date(Date.now() - BACKDATE_MS),
      // A certificate stops working when its CA expires, so a later date would mislead the expiry metric.
      notAfter: new Date(Math.min(Date.now() + lifetimeMs, this.#certificate.notAfter.getTime())),
      signingKey: this.#signingKey,
    });
    return `${certificate.toString("pem")}\n`;
  }
}
