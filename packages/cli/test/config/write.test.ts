import { Random, byTier, seed } from "@raftkv/kit";
import { expect } from "chai";
import { upstreamsText } from "../../dist/formats/upstreams.js";
import { fileText } from "../../dist/formats/write.js";
import { raftkv } from "../support/captured.js";
import { randomSettings } from "./random-settings.js";

async function readBack(format: string, text: string): Promise<Map<string, string>> {
  const { code, err, out } = await raftkv(["import", "--format", format, "--dry-run"], {
    input: Buffer.from(text),
  });
  expect(code, `${err} in ${JSON.stringify(text)}`).to.equal(0);
  const lines = String(out)
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as { key: string; value: string });
  return new Map(lines.map(({ key, value }) => [key, value]));
}

describe("a file that is written from settings", () => {
  for (const format of ["env", "json", "yaml"] as const)
    it(`is read back exactly as ${format}, unless a key is refused by name`, async () => {
      const random = new Random(seed());
      for (let round = 0; round < byTier(3, 60); round += 1) {
        const settings = randomSettings(random, 200, format === "env");
        if (format === "env")
          for (const [name, value] of settings) {
            try {
              fileText([[name, value]], format, "p/");
            } catch (error) {
              expect((error as Error).message).to.contain(`"p/${name}"`);
              expect(value).to.match(/['\r\0\n\u2028]/);
              settings.delete(name);
            }
          }
        else settings.set("a/".repeat(80), "[".repeat(40) + "]".repeat(40)).set("n".repeat(2_000), "long");
        expect(await readBack(format, fileText([...settings], format, "p/"))).to.deep.equal(settings);
      }
    });

  it("has folders, numbers and lists as a person would write them", () => {
    const settings = Object.entries({ a: "1", "a/b": "01", "db/on": "true", "db/ports": "[80]", v: "1.10" });
    expect(fileText(settings, "yaml", "")).to.equal(
      'a: 1\na/b: "01"\ndb:\n  "on": true\n  ports: [80]\nv: "1.10"\n',
    );
  });

  it("has nothing that a shell would run, as env", () => {
    expect(
      fileText(
        [
          ["A", "$(id)"],
          ["B", "it's"],
        ],
        "env",
        "",
      ),
    ).to.equal(`A='$(id)'\nB="it's"\n`);
    for (const value of ["'$(id)", "'`id`", "'\";id", "'$\\\n(id)", "pa'ss$word"])
      expect(() => fileText([["A", value]], "env", "p/")).to.throw('"p/A"');
  });

  it("has only addresses, as nginx", () => {
    const leftOut: string[] = [];
    const values = { a: "h:80", b: "http://[::1]:81/", c: "h:80; } evil {", d: "h:99999", e: "h:80" };
    const text = upstreamsText(new Map(Object.entries(values)), (name) => leftOut.push(name));
    expect({ text, leftOut }).to.deep.equal({
      text: "server h:80;\nserver [::1]:81;\n",
      leftOut: ["c", "d"],
    });
  });
});
