import { X509Certificate, webcrypto } from "node:crypto";

await import("reflect-metadata");
const { BasicConstraintsExtension, X509CertificateGenerator } = await import("@peculiar/x509");

export interface Issued {
  readonly subject: string;
  readonly keys: webcrypto.CryptoKeyPair;
  readonly pem: string;
}

/** Issues a certificate that expires in a year, or is valid from one to another. It is self-signed unless `by` is given. */
export async function issue(
  name: string,
  years: number | readonly [number, number],
  by?: Issued,
  oldKeys?: Issued["keys"],
): Promise<Issued> {
  const [from, to] = typeof years === "number" ? [1970, years] : years;
  const algorithm = { name: "ECDSA", namedCurve: "P-256" };
  const keys = oldKeys ?? (await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]));
  const subject = `CN=${name}`;
  const { rawData } = await X509CertificateGenerator.create({
    subject,
    issuer: by?.subject ?? subject,
    notBefore: new Date(Date.UTC(from)),
    notAfter: new Date(Date.UTC(to)),
    publicKey: keys.publicKey,
    signingKey: (by?.keys ?? keys).privateKey,
    extensions: [new BasicConstraintsExtension(name !== "node")],
  });
  return { subject, keys, pem: new X509Certificate(Buffer.from(rawData)).toString() };
}

export const pemOf = (list: readonly Issued[]): Buffer => Buffer.from(list.map(({ pem }) => pem).join(""));
