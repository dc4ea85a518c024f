import { X509Certificate } from "node:crypto";

/**
 * The OIDs of MD2, MD5 and SHA-1 with RSA. Some OpenSSL builds cannot verify these signatures, so certificates that use
 * them are not checked.
 */
const OLD_SIGNATURES = ["02", "04", "05"].map((last) => Buffer.from(`06092a864886f70d0101${last}`, "hex"));
/** The tag of the version field, which version 1 certificates omit (RFC 5280, §4.1). */
const VERSION_TAG = 0xa0;

/**
 * Detects a corrupted CA certificate that still parses. The check uses the signature, so it works only if the
 * certificate is a root or its issuer is in `all`. Returns false if corruption cannot be proved.
 */
export function isAltered(certificate: X509Certificate, all: readonly X509Certificate[]): boolean {
  if (!certificate.ca || OLD_SIGNATURES.some((old) => certificate.raw.includes(old))) return false;
  const issuers = all.filter((issuer) => certificate.checkIssued(issuer));
  if (issuers.length === 0) return wasRoot(certificate);
  return !issuers.some((issuer) => certificate.verify(issuer.publicKey));
}

/**
 * Detects a root certificate whose issuer or subject name is corrupted. A root has the same name in both fields, so the
 * intact name can repair the other. Either name may be the intact one, so both repairs are tried. If a repaired
 * certificate verifies against its own key, the original was a root.
 */
function wasRoot({ publicKey, raw }: X509Certificate): boolean {
  const [signed = raw] = partsOf(raw);
  const fields = partsOf(signed);
  const [, , issuer, , subject] = fields[0]?.[0] === VERSION_TAG ? fields.slice(1) : fields;
  if (issuer === undefined || issuer.length !== subject?.length || issuer.equals(subject)) return false;
  return [issuer, subject].some((name) => {
    const repaired = Buffer.from(raw);
    for (const field of [issuer, subject]) name.copy(repaired, field.byteOffset - raw.byteOffset);
    return new X509Certificate(repaired).verify(publicKey);
  });
}

/** Splits a DER sequence that OpenSSL has already validated. Each part includes its tag and length. */
function partsOf(sequence: Buffer): readonly Buffer[] {
  const parts: Buffer[] = [];
  for (let at = extentOf(sequence, 0).content; at < sequence.length;) {
    const { end } = extentOf(sequence, at);
    parts.push(sequence.subarray(at, end));
    at = end;
  }
  return parts;
}

/** In DER, a length below 128 takes one byte. Otherwise that byte gives the number of length bytes that follow. */
function extentOf(der: Buffer, at: number): { readonly content: number; readonly end: number } {
  const first = der[at + 1] ?? 0;
  const content = at + 2 + (first < 0x80 ? 0 : first - 0x80);
  const length =
    first < 0x80 ? first : der.subarray(at + 2, content).reduce((sum, byte) => sum * 256 + byte, 0);
  return { content, end: content + length };
}
