import { X509Certificate } from "node:crypto";
import { isAltered } from "./altered-certificate.js";

const MARK = /^-----(BEGIN|END) ([A-Z0-9][A-Z0-9 #.]*)-----$/;
/** Matches a BEGIN or END marker that was joined to another line, truncated, or given different dashes by an editor. */
const DAMAGED_MARK = /-----(?:BEGIN|END)|(?:BEGIN|END) (?:[A-Z0-9]+ )?CERTIFICATE/;
const JOINED_MARK = /-----END [A-Z0-9 ]+-----.*-----BEGIN /;
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;
/** Matches a full line of a certificate's base64. A hex fingerprint also has 64 characters, so it is excluded. */
const LINE_OF_BODY = /^(?![0-9A-Fa-f]+$)[A-Za-z0-9+/]{64}$/;
/** The PEM labels that OpenSSL reads as certificates. */
const CERTIFICATE_LABELS = new Set(["CERTIFICATE", "X509 CERTIFICATE", "TRUSTED CERTIFICATE"]);
/** The labels of containers that hold certificates in a form that TLS cannot use. */
const CONTAINER_LABELS = new Set(["PKCS7", "PKCS #7 SIGNED DATA", "CMS"]);

/** A PEM file is damaged or unusable. The message names the line if possible. */
export class PemError extends Error {
  override readonly name = "PemError";
  readonly code = "BAD_PEM";
}

interface Block {
  readonly label: string;
  /** The 1-based line number of the BEGIN marker. */
  readonly line: number;
  readonly body: string[];
}

interface ParsedBlock {
  readonly line: number;
  readonly pem: string;
  readonly certificate: X509Certificate;
}

/**
 * Validates a CA bundle or certificate chain, and returns its certificates in order as clean PEM. Comments, keys,
 * indentation, byte-order marks and the style of line endings are ignored.
 *
 * The check is needed because Node.js does not report a damaged file. Node.js silently stops at the first unreadable
 * certificate, and skips a certificate whose marker is not alone on its line.
 * @throws {PemError} if a certificate is damaged or there is none.
 */
export function wholeCertificates(file: Uint8Array): Buffer {
  // Strips a trailing NUL, which a program leaves after the last certificate if it writes out a whole C string.
  const text = Buffer.from(file)
    .toString("utf8")
    .replace(/(?<=-----\s*)\0$/, "");
  const parsedBlocks = blocksOf(text)
    .filter(({ label }) => CERTIFICATE_LABELS.has(label))
    .map(certificateOf);
  if (parsedBlocks.length === 0) throw new PemError("there is no line -----BEGIN CERTIFICATE-----");
  const certificates = parsedBlocks.map(({ certificate }) => certificate);
  for (const { certificate, line } of parsedBlocks)
    if (isAltered(certificate, certificates))
      throw damaged(line, "begins a certificate whose signature does not fit: it was changed");
  return Buffer.from(parsedBlocks.map(({ pem }) => pem).join(""));
}

/**
 * Returns the TLS options that trust a CA file, as `wholeCertificates` returns it. If the file has a root, a chain must
 * reach a root, so that the limits of every CA on the way apply. Otherwise a chain may end at an intermediate (C9).
 */
export function trusting(ca: Buffer): { readonly ca: Buffer; readonly allowPartialTrustChain: boolean } {
  const hasRoot = blocksOf(ca.toString()).some((block) => {
    const { issuer, subject } = certificateOf(block).certificate;
    return issuer === subject;
  });
  return { ca, allowPartialTrustChain: !hasRoot };
}

function damaged(line: number, what: string): PemError {
  return new PemError(`line ${line} ${what}`);
}

function blocksOf(text: string): readonly Block[] {
  const blocks: Block[] = [];
  let openBlock: Block | null = null;
  // `trim` also removes a byte-order mark, which `cat` can leave in the middle of a file.
  const lines = text.split(/\r*\n|\r/).map((line) => line.trim());
  for (const [index, content] of lines.entries()) {
    const line = index + 1;
    const [, mark, label = ""] = MARK.exec(content) ?? [];
    if (mark === "BEGIN") {
      if (openBlock !== null)
        throw damaged(openBlock.line, `begins a block that has no -----END ${openBlock.label}-----`);
      if (CONTAINER_LABELS.has(label))
        throw damaged(line, `begins ${label}: \`openssl pkcs7 -print_certs\` makes certificates of it`);
      openBlock = { label, line, body: [] };
    } else if (mark === "END") {
      if (openBlock?.label !== label)
        throw damaged(line, `ends a block that has no -----BEGIN ${label}-----`);
      blocks.push(openBlock);
      openBlock = null;
    } else {
      const fault =
        openBlock === null
          ? faultBetweenBlocks(content, line === lines.length)
          : faultInsideBlock(content, openBlock);
      if (fault !== null) throw damaged(line, fault);
      openBlock?.body.push(content);
    }
  }
  if (openBlock !== null)
    throw damaged(openBlock.line, `begins a block that has no -----END ${openBlock.label}-----`);
  return blocks;
}

function faultOfMark(content: string): string | null {
  if (JOINED_MARK.test(content)) return "has an END and a BEGIN: a newline is missing between them";
  return DAMAGED_MARK.test(content) ? "has a BEGIN or END that is damaged, or not alone on its line" : null;
}

function faultInsideBlock(content: string, { label }: Block): string | null {
  const isSound = !CERTIFICATE_LABELS.has(label) || BASE64.test(content.replaceAll(/[ \t]/g, ""));
  return faultOfMark(content) ?? (isSound ? null : "is in a certificate, and is no base64");
}

/** Any text is allowed between certificates (RFC 7468, §2), except the remains of a damaged certificate. */
function faultBetweenBlocks(content: string, isLastLine: boolean): string | null {
  if (content.includes("\0")) return "is no text: a certificate in DER or UTF-16 must be made PEM first";
  if (content.startsWith("#")) return null;
  if (LINE_OF_BODY.test(content)) return "is base64 without a -----BEGIN CERTIFICATE----- before it";
  if (isLastLine && content !== "" && "-----BEGIN".startsWith(content)) return "is cut off";
  return faultOfMark(content);
}

function certificateOf({ body, label, line }: Block): ParsedBlock {
  const base64 = body.join("").replaceAll(/[ \t]/g, "");
  const pem = `-----BEGIN ${label}-----\n${base64.replaceAll(/.{1,64}/g, "$&\n")}-----END ${label}-----\n`;
  let certificate: X509Certificate;
  try {
    certificate = new X509Certificate(pem);
    // The key is decoded lazily, so it must be accessed to be checked.
    void certificate.publicKey;
  } catch {
    throw damaged(line, "begins a certificate that cannot be read: a part of it is missing or changed");
  }
  // Only a TRUSTED CERTIFICATE may have extra data, because its trust settings follow the certificate itself.
  const hasExtraData = Buffer.byteLength(base64, "base64") > certificate.raw.length;
  if (!BASE64.test(base64) || (hasExtraData && label !== "TRUSTED CERTIFICATE"))
    throw damaged(line, "begins a certificate that has extra data before its END");
  return { line, pem, certificate };
}
