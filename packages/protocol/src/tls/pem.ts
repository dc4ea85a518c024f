import { X509Certificate } from "node:crypto";
import { isAltered } from "./altered-certificate.js";

const MARK = /^-----(BEGIN|END) ([A-Z0-9][A-Z0-9 #.]*)-----$/;
/** What is left of a mark that was joined to another line, cut, or given other dashes by a word processor. */
const DAMAGED_MARK = /-----(?:BEGIN|END)|(?:BEGIN|END) (?:[A-Z0-9]+ )?CERTIFICATE/;
const JOINED_MARK = /-----END [A-Z0-9 ]+-----.*-----BEGIN /;
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;
/** A whole line of a certificate. A fingerprint in hex is as long, and is a comment. */
const LINE_OF_BODY = /^(?![0-9A-Fa-f]+$)[A-Za-z0-9+/]{64}$/;
/** The names under which OpenSSL reads a certificate. */
const CERTIFICATE_LABELS = new Set(["CERTIFICATE", "X509 CERTIFICATE", "TRUSTED CERTIFICATE"]);
/** These hold certificates in a form that TLS does not read. */
const CONTAINER_LABELS = new Set(["PKCS7", "PKCS #7 SIGNED DATA", "CMS"]);

/** Certificates in PEM cannot be used as a whole. The message names the line, where there is one to name. */
export class PemError extends Error {
  override readonly name = "PemError";
  readonly code = "BAD_PEM";
}

/** What stands between two marks. */
interface Block {
  readonly label: string;
  /** The line of its first mark, counted from 1. */
  readonly line: number;
  readonly body: string[];
}

interface Found {
  readonly line: number;
  readonly pem: string;
  readonly certificate: X509Certificate;
}

/**
 * Reads a file of CAs or a certificate with its chain. Node.js stops at the first certificate that it cannot read, passes over one
 * whose mark is not alone on its line, and tells of neither. So each is read here, and TLS is given what was read.
 * Comments, keys, indentation, byte-order marks and any kind of line end do not count.
 * @returns the certificates in their order, as plain PEM.
 * @throws {PemError} one of them is damaged, or there is none.
 */
export function wholeCertificates(file: Uint8Array): Buffer {
  // A program that writes a C string whole leaves a NUL behind the last certificate.
  const text = Buffer.from(file)
    .toString("utf8")
    .replace(/(?<=-----\s*)\0$/, "");
  const found = blocksOf(text)
    .filter(({ label }) => CERTIFICATE_LABELS.has(label))
    .map(certificateOf);
  if (found.length === 0) throw new PemError("there is no line -----BEGIN CERTIFICATE-----");
  const all = found.map(({ certificate }) => certificate);
  for (const { certificate, line } of found)
    if (isAltered(certificate, all))
      throw damaged(line, "begins a certificate whose signature does not fit: it was changed");
  return Buffer.from(found.map(({ pem }) => pem).join(""));
}

function damaged(line: number, what: string): PemError {
  return new PemError(`line ${line} ${what}`);
}

function blocksOf(text: string): readonly Block[] {
  const blocks: Block[] = [];
  let open: Block | null = null;
  // `trim` takes a byte-order mark too, which `cat` leaves in the middle of a file.
  const lines = text.split(/\r*\n|\r/).map((line) => line.trim());
  for (const [index, content] of lines.entries()) {
    const line = index + 1;
    const [, mark, label = ""] = MARK.exec(content) ?? [];
    if (mark === "BEGIN") {
      if (open !== null) throw damaged(open.line, `begins what has no -----END ${open.label}-----`);
      if (CONTAINER_LABELS.has(label))
        throw damaged(line, `begins ${label}: \`openssl pkcs7 -print_certs\` makes certificates of it`);
      open = { label, line, body: [] };
    } else if (mark === "END") {
      if (open?.label !== label) throw damaged(line, `ends what has no -----BEGIN ${label}-----`);
      blocks.push(open);
      open = null;
    } else {
      const fault = open === null ? faultBetween(content, line === lines.length) : faultInside(content, open);
      if (fault !== null) throw damaged(line, fault);
      open?.body.push(content);
    }
  }
  if (open !== null) throw damaged(open.line, `begins what has no -----END ${open.label}-----`);
  return blocks;
}

function faultOfMark(content: string): string | null {
  if (JOINED_MARK.test(content)) return "has an END and a BEGIN: a newline is missing between them";
  return DAMAGED_MARK.test(content) ? "has a BEGIN or END that is damaged, or not alone on its line" : null;
}

function faultInside(content: string, { label }: Block): string | null {
  const isSound = !CERTIFICATE_LABELS.has(label) || BASE64.test(content.replaceAll(/[ \t]/g, ""));
  return faultOfMark(content) ?? (isSound ? null : "is in a certificate, and is no base64");
}

/** Any text may stand between certificates (RFC 7468, 2), but for what is left of one. */
function faultBetween(content: string, isLast: boolean): string | null {
  if (content.includes("\0")) return "is no text: a certificate in DER or UTF-16 must be made PEM first";
  if (content.startsWith("#")) return null;
  if (LINE_OF_BODY.test(content)) return "is base64 without a -----BEGIN CERTIFICATE----- before it";
  if (isLast && content !== "" && "-----BEGIN".startsWith(content)) return "is cut off";
  return faultOfMark(content);
}

function certificateOf({ body, label, line }: Block): Found {
  const base64 = body.join("").replaceAll(/[ \t]/g, "");
  const pem = `-----BEGIN ${label}-----\n${base64.replaceAll(/.{1,64}/g, "$&\n")}-----END ${label}-----\n`;
  let certificate: X509Certificate;
  try {
    certificate = new X509Certificate(pem);
    // The key is decoded only when it is asked for.
    void certificate.publicKey;
  } catch {
    throw damaged(line, "begins a certificate that cannot be read: a part of it is missing or changed");
  }
  // A trusted certificate has its uses behind it.
  const hasMore = Buffer.byteLength(base64, "base64") > certificate.raw.length;
  if (!BASE64.test(base64) || (hasMore && label !== "TRUSTED CERTIFICATE"))
    throw damaged(line, "begins a certificate behind which there is more before its END");
  return { line, pem, certificate };
}
