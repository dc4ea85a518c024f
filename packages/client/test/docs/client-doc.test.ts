import { readFileSync, readdirSync } from "node:fs";
import { ERRORS } from "@raftkv/client";
import { expect } from "chai";

const SRC = new URL("../../src/", import.meta.url);

/** Returns the names that `member` captures within the exported declarations of a source file that match `head`. */
function namesIn(text: string, head: RegExp, member: RegExp): string[] {
  const names: string[] = [];
  for (const part of text.split(/^(?=export )/m)) {
    if (!head.test(part)) continue;
    const body = part.split(/^}/m)[0] ?? "";
    for (const found of body.matchAll(member)) names.push(found[1] ?? "");
  }
  return names;
}

describe("the manual of the client and its streams", () => {
  const text = ["client", "streams", "reference/client", "reference/streams", "queues", "reference/queues"]
    .map((page) => readFileSync(new URL(`../../../../docs/${page}.md`, import.meta.url), "utf8"))
    .join("\n");
  const sources = readdirSync(SRC, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts"))
    .map((name) => readFileSync(new URL(name, SRC), "utf8"));
  const has = (name: string): boolean => new RegExp(`\\b${name}\\b`).test(text);

  it("mentions every option of every call", () => {
    const options = sources.flatMap((source) =>
      namesIn(source, /^export interface (?:\w+Options|Selection|PutFields)\b/, /^ {2}readonly (\w+)\??:/gm),
    );
    expect(options.length).to.be.at.least(30);
    expect(options.filter((name) => !has(name))).to.deep.equal([]);
  });

  it("mentions every public method of the client's classes", () => {
    const methods = sources.flatMap((source) =>
      namesIn(
        source,
        /^export class (?:Client|KeyValueClient|JsonValues|Mirror|Members|Appender|Lease|Lock|Election|Registration|Watch|Txn|KeyValue|Comparison|Stream|StreamWriter|StreamReading|StreamRecord|Queue|Worker)\b/,
        /^ {2}(?:async |get |\*|async \*)*(?!constructor)([a-z]\w*)(?:<[^(]*>)?\(/gm,
      ),
    );
    const internal = new Set([
      "renewed",
      "notRenewed",
      "woke",
      "lose",
      "releaseAndJudge",
      "msUntilExpiry",
      "build",
    ]);
    expect(methods.length).to.be.at.least(35);
    expect(methods.filter((name) => !internal.has(name) && !has(name))).to.deep.equal([]);
  });
});

describe("docs/reference/errors.md", () => {
  const text = readFileSync(new URL("../../../../docs/reference/errors.md", import.meta.url), "utf8");

  it("mentions every error code", () => {
    expect(Object.keys(ERRORS).filter((code) => !text.includes(`\`${code}\``))).to.deep.equal([]);
  });
});
