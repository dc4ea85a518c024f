import { KeyObject, X509Certificate, webcrypto } from "node:crypto";
import type { Extension, JsonGeneralName } from "@peculiar/x509";

await import("reflect-metadata");
export const x509 = await import("@peculiar/x509");

export interface Issued {
  readonly subject: string;
  readonly keys: webcrypto.CryptoKeyPair;
  readonly pem: string;
}

export interface Wanted {
  readonly name: string;
  /** The certificate is self-signed without an issuer. */
  readonly by?: Issued | undefined;
  readonly keys?: Issued["keys"] | undefined;
  readonly from?: Date;
  readonly to?: Date;
  readonly hosts?: JsonGeneralName[];
  readonly extensions?: readonly Extension[];
}

const P256 = { name: "ECDSA", namedCurve: "P-256" };

/** Issues a certificate, by default one for a member at 127.0.0.1. */
export async function issueWith(wanted: Wanted): Promise<Issued> {
  const { by, extensions = [], hosts = [{ type: "ip", value: "127.0.0.1" }] } = wanted;
  const keys = wanted.keys ?? (await webcrypto.subtle.generateKey(P256, true, ["sign", "verify"]));
  const subject = `CN=${wanted.name}`;
  const { rawData } = await x509.X509CertificateGenerator.create({
    subject,
    issuer: by?.subject ?? subject,
    notBefore: wanted.from ?? new Date("2020"),
    notAfter: wanted.to ?? new Date("2120"),
    publicKey: keys.publicKey,
    signingKey: (by?.keys ?? keys).privateKey,
    signingAlgorithm: { name: "ECDSA", hash: "SHA-256" },
    extensions: [
      ...extensions,
      ...(hosts.length > 0 ? [new x509.SubjectAlternativeNameExtension(hosts)] : []),
    ],
  });
  return { subject, keys, pem: new X509Certificate(Buffer.from(rawData)).toString() };
}

/** Issues a certificate that expires in a year, or is valid from one to another. It is self-signed unless `by` is given. */
export function issue(
  name: string,
  years: number | readonly [number, number],
  by?: Issued,
  keys?: Issued["keys"],
): Promise<Issued> {
  const [first, last] = typeof years === "number" ? [1970, years] : years;
  const [from, to] = [new Date(Date.UTC(first)), new Date(Date.UTC(last))];
  const extensions = [new x509.BasicConstraintsExtension(name !== "node")];
  return issueWith({ name, by, keys, from, to, hosts: [], extensions });
}

export const keyPemOf = ({ privateKey }: Issued["keys"]): string =>
  String(KeyObject.from(privateKey).export({ type: "pkcs8", format: "pem" }));

export const pemOf = (list: readonly Issued[]): Buffer => Buffer.from(list.map(({ pem }) => pem).join(""));
