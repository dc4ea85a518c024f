import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { TODAY } from "./build.js";
import { Facts } from "./surface/facts.js";
import { REMOVED } from "./surface/removed.js";
import { PARTS, RECORDED_SURFACE } from "./surface/parts.js";

describe("today's build still has what a program written against the last release uses", function () {
  // The command runs in this process, so any warnings meant for its user arrive here.
  const warnings: string[] = [];
  const note = ({ code, message }: Error & { code?: string }): void => {
    if (code?.startsWith("RAFTKV_") === true) warnings.push(message);
  };
  before(() => void process.on("warning", note));
  after(() => {
    process.off("warning", note);
    expect(warnings, "warnings that a release did not give").to.deep.equal([]);
  });

  for (const { what, file, read } of PARTS)
    it(what, async () => {
      const recorded = Facts.parse(readFileSync(join(RECORDED_SURFACE, file), "utf8"));
      expect(recorded.size, `facts in ${file}`).to.be.greaterThan(100);
      const today = await read(TODAY);
      for (const [subject = "", words = ""] of REMOVED[file] ?? []) today.add(subject, words.split(" "));
      const missing = recorded.missingIn(today);
      expect(missing, `gone:\n${missing.join("\n")}\n`).to.have.length(0);
    });
});

describe("the comparison of two surfaces", () => {
  const released = Facts.parse("raftkv kv get: --json --revision=\r\nClient: get put\r\n");

  it("names each word and each subject that is gone", () => {
    expect(
      released.missingIn(Facts.parse("raftkv kv get: --json --revision\nOther: get put\n")),
    ).to.deep.equal(["raftkv kv get: --revision=", "Client: get put"]);
  });

  it("lets a build have more", () => {
    const today = Facts.parse(
      "Client: get\nraftkv kv get: --json --revision=\nClient: put scan\nStream: read\n",
    );
    expect(released.missingIn(today)).to.deep.equal([]);
  });
});
