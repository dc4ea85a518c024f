import { X509Certificate } from "node:crypto";

/** When an address stops working, because a certificate expires. */
export interface CertificateEnd {
  /** Milliseconds since 1970. */
  readonly atMs: number;
  /** The subject of the CA or intermediate that expires then, or null if it is the node's own certificate. */
  readonly issuer: string | null;
}

/**
 * Returns when the node's own certificate chain expires, or a trusted CA if that comes first. A CA in the bundle is
 * ignored if another with the same subject outlasts it, or if it expired before the node's certificate became valid.
 */
export function certificateEndOf(chainPem: Buffer, trustedPem: Buffer | null): CertificateEnd {
  const [own, ...sent] = parseAll(chainPem) as [X509Certificate, ...X509Certificate[]];
  const trusted = trustedPem === null ? [] : parseAll(trustedPem);
  /** Returns the first expiry along the certificate's longest-lived chain of issuers from `pool`. */
  const endOf = (certificate: X509Certificate, pool: readonly X509Certificate[]): CertificateEnd => {
    const { subject, validTo } = certificate;
    const end = {
      atMs: Date.parse(validTo),
      issuer: certificate === own ? null : subject.replaceAll("\n", ", "),
    };
    if (isSigned(certificate, certificate)) return end;
    // OpenSSL prefers a trusted issuer (`known`) to one that the node sends along with its own certificate.
    const signers = pool.filter((other) => isSigned(certificate, other));
    const known = signers.filter((other) => trusted.includes(other));
    // The signers leave the pool, so that CAs that have signed each other cannot cause an endless recursion.
    const rest = pool.filter((other) => !signers.includes(other));
    return earlier(end, latest((known.length > 0 ? known : signers).map((issuer) => endOf(issuer, rest))));
  };
  const caEnds = trusted.map((ca) => endOf(ca, trusted));
  // Every trusted CA counts, because it may have signed the other side's certificate. The result is the earliest of:
  // - the last expiry of each CA's subject, since a renewed CA replaces the old one of that subject;
  // - the expiry of the node's own chain;
  // - the last expiry of any CA, which matters only if the filter has dropped them all as long expired.
  return trusted
    .map(({ subject }) => latest(caEnds.filter((_, at) => trusted[at]?.subject === subject)))
    .filter((end) => end !== null && end.atMs > Date.parse(own.validFrom))
    .reduce<CertificateEnd>(earlier, earlier(endOf(own, [...sent, ...trusted]), latest([...caEnds])));
}

export function earlier<First extends CertificateEnd | null>(
  a: First,
  b: CertificateEnd | null,
): First | CertificateEnd {
  return b !== null && b.atMs < (a?.atMs ?? Infinity) ? b : a;
}

function latest(ends: CertificateEnd[]): CertificateEnd | null {
  return ends.sort((a, b) => b.atMs - a.atMs)[0] ?? null;
}

function isSigned(certificate: X509Certificate, by: X509Certificate): boolean {
  return certificate.checkIssued(by) && certificate.verify(by.publicKey);
}

function parseAll(pem: Buffer): X509Certificate[] {
  const blocks = pem
    .toString("latin1")
    .match(/-----BEGIN [A-Z\d ]*CERTIFICATE-----[^]*?-----END [A-Z\d ]+-----/g);
  return (blocks ?? []).map((block) => new X509Certificate(block));
}
