import { readFileSync } from "node:fs";
import { rootCertificates } from "node:tls";
import { expect } from "chai";
import { PemError, wholeCertificates } from "../dist/tls/pem.js";

function pem(name: string): string {
  return readFileSync(new URL(`../../../tests/certificates/${name}.pem`, import.meta.url), "utf8");
}

const FIRST = pem("ca");
const SECOND = pem("other-ca");
const THIRD = pem("server");
const ALL = FIRST + SECOND + THIRD;
const SECOND_LINES = SECOND.trimEnd().split("\n");
/** The line numbers of the second certificate's BEGIN and END lines. */
const BEGIN = FIRST.split("\n").length;
const END = BEGIN + SECOND_LINES.length - 1;

function read(text: string): string {
  return wholeCertificates(Buffer.from(text)).toString();
}

/** Returns a file with `second`, as text or as lines, between two intact certificates. */
function between(second: string | readonly string[]): string {
  return FIRST + (typeof second === "string" ? second : `${second.join("\n")}\n`) + THIRD;
}

function derOf(text: string): Buffer {
  return Buffer.from(text.replaceAll(/-----.*-----/g, ""), "base64");
}

function blockOf(der: Buffer): string {
  return `-----BEGIN CERTIFICATE-----\n${der.toString("base64")}\n-----END CERTIFICATE-----\n`;
}

function withLastBitChanged(der: Buffer): Buffer {
  return Buffer.concat([der.subarray(0, -1), Buffer.of((der.at(-1) ?? 0) ^ 1)]);
}

/** The last common name (2.5.4.3) is the subject's; its text follows a tag and a length. */
function withNameChanged(der: Buffer): Buffer {
  const changed = Buffer.from(der);
  changed.write("?", der.lastIndexOf("0603550403", undefined, "hex") + 7);
  return changed;
}

describe("a file of several certificates", () => {
  const sound: Readonly<Record<string, string>> = {
    "as it is": ALL,
    "with CR LF": ALL.replaceAll("\n", "\r\n"),
    "with CR alone": ALL.replaceAll("\n", "\r"),
    "with a NUL at its end": `${ALL}\0`,
    "without its last newline": ALL.trimEnd(),
    "with a byte-order mark before each": [FIRST, SECOND, THIRD].map((one) => `\ufeff${one}`).join(""),
    "with one indented": between(SECOND_LINES.map((line) => `  ${line}\t`)),
    "with one in a single line": between(blockOf(derOf(SECOND))),
    "with text between them": between(`\nBag Attributes\n=====\n${"ab".repeat(32)}\n# a note\n${SECOND}\n`),
    "with a key among them": between(pem("server-key") + SECOND),
    "with one more that is commented out": ALL + pem("client").replaceAll(/^(?=.)/gm, "# "),
  };
  for (const [how, text] of Object.entries(sound))
    it(`is read whole ${how}`, () => expect(read(text)).to.equal(ALL));

  it("is read whole when it has all roots that Node.js trusts", () => {
    const marks = read(rootCertificates.join("\n")).match(/BEGIN/g);
    expect(marks).to.have.length(rootCertificates.length);
  });

  const damaged: Readonly<Record<string, readonly [string, number]>> = {
    "two are joined without a newline": [between(SECOND.trimEnd()), END],
    "a BEGIN lacks a dash": [between(SECOND.slice(1)), BEGIN],
    "a BEGIN has the dashes of a word processor": [between(SECOND.replace("-----", "——–")), BEGIN],
    "a BEGIN has text before it": [between(`ca: ${SECOND}`), BEGIN],
    "a BEGIN is missing": [between(SECOND_LINES.slice(1)), BEGIN],
    "an END is missing": [between(SECOND_LINES.slice(0, -1)), BEGIN],
    "both marks are missing": [between(SECOND_LINES.slice(1, -1)), BEGIN],
    "the marks differ": [between(SECOND.replace("CERTIFICATE", "CERTIFICAT")), END],
    "a line is missing": [between(SECOND_LINES.toSpliced(3, 1)), BEGIN],
    "a line is there twice": [between(SECOND_LINES.toSpliced(3, 0, SECOND_LINES[3] ?? "")), BEGIN],
    "a line is no base64": [between(SECOND_LINES.toSpliced(2, 0, "<<<<<<< HEAD")), BEGIN + 2],
    "a bit of a CA is changed": [between(blockOf(withLastBitChanged(derOf(SECOND)))), BEGIN],
    "two are between one pair of marks": [between(blockOf(Buffer.concat([SECOND, FIRST].map(derOf)))), BEGIN],
    "a letter of a CA's name is changed": [between(blockOf(withNameChanged(derOf(SECOND)))), BEGIN],
    "one is empty": [between(blockOf(Buffer.alloc(0))), BEGIN],
    "one is in UTF-16": [between(Buffer.from(SECOND, "utf16le").toString()), BEGIN],
    "one is in PKCS #7": [between(SECOND.replaceAll("CERTIFICATE", "PKCS7")), BEGIN],
  };
  for (const [how, [text, line]] of Object.entries(damaged)) {
    it(`is refused, naming the line, if ${how}`, () => {
      expect(() => read(text)).to.throw(PemError, new RegExp(`^line ${line} `));
    });
  }

  it("is refused wherever in a certificate it is cut off", () => {
    for (let length = 1; length < SECOND.trimEnd().length; length += 1)
      expect(() => read(FIRST + SECOND.slice(0, length)), String(length)).to.throw(PemError, /^line \d+ /);
  });

  it("is refused when it has none", () => {
    expect(() => read(pem("server-key"))).to.throw(PemError, "no line -----BEGIN CERTIFICATE-----");
  });
});
