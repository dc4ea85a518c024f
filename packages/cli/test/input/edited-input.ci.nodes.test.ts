import { Readable } from "node:stream";
import { expect } from "chai";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { startCluster } from "@raftkv/kit/cluster";
import { repeatedField } from "../../dist/input/repeated-field.js";
import { linesOf } from "../../dist/input/files/lines.js";
import { PATIENTLY, raftkv } from "../support/captured.js";

const head = (keys: number): string => `{"format":"raftkv-export","version":1,"revision":3,"keys":${keys}}`;
const end = (keys: number): string => `{"end":true,"keys":${keys}}`;
const entry = (key: string, value: string): string => JSON.stringify({ key, value });
const exportOf = (...lines: string[]): string =>
  [head(lines.length), ...lines, end(lines.length), ""].join("\n");

/** How programs save one and the same text. */
const SAVED: Readonly<Record<string, (text: string) => Buffer>> = {
  "with a byte-order mark": (text) => Buffer.from(`\uFEFF${text}`),
  "with CRLF": (text) => Buffer.from(text.replaceAll("\n", "\r\n")),
};
const EDITED: Readonly<Record<string, (text: string) => Buffer>> = {
  ...SAVED,
  "with blank lines everywhere": (text) => Buffer.from(`\n\n${text.replaceAll("\n", "\n \t\n")}\r\n`),
  "with CR alone": (text) => Buffer.from(text.replaceAll("\n", "\r")),
  "from pieces that each have a mark": (text) => Buffer.from(text.replaceAll("\n", "\n\uFEFF")),
};

const ENTRIES = [
  entry("a", "Grüße 😀"),
  entry("b", "\u0A05"),
  entry("c", "\uFEFF a mark, and\r\na line "),
  '{"keyBase64":"/g==","valueBase64":"gAA="}',
];

describe("input that somebody edited or saved on Windows", () => {
  let nodes: LocalNodes;
  before(async () => {
    nodes = await startCluster({ nodes: 1 });
  });

  const run = async (args: readonly string[], input: string | Buffer = "") => {
    const env = { RAFTKV_ENDPOINTS: nodes.endpoint("n1") };
    const { code, err, out } = await raftkv([...args, PATIENTLY], {
      env,
      input: Buffer.from(input),
    });
    return { code, err, out: out.toString() };
  };
  const stored = async (): Promise<string[]> => (await run(["export"])).out.split("\n").slice(1, -2);
  beforeEach(async () => {
    await run(["kv", "del", "\u0001", "--from-key"]);
    expect(await stored()).to.deep.equal([]);
  });

  describe("import", () => {
    for (const [how, save] of Object.entries(EDITED)) {
      it(`imports an export saved ${how}`, async () => {
        const said = await run(["import"], save(exportOf(...ENTRIES)));
        expect(said).to.deep.equal({ code: 0, err: "", out: "imported 4 keys\n" });
        expect(await stored()).to.deep.equal(ENTRIES);
      });
    }

    const good = entry("a", "1");
    // Each row has a description, the input, and a part of the expected error.
    const wrong: readonly (readonly [string, string | Buffer, string])[] = [
      [
        "a line that was added",
        `${head(0)}\n${good}\n${end(0)}`,
        'line 3 of the export counts 0 keys, but the export has 1: if lines were added on purpose, write "keys":1',
      ],
      [
        "lines that were removed",
        `${head(3)}\n${good}\n\n${end(3)}\n`,
        "line 4 of the export counts 3 keys, but the export has 1: if lines were removed",
      ],
      [
        "keys behind an end that counts them",
        [head(2), good, end(2), entry("b", "2"), end(2)].join("\n"),
        "line 3 of the export counts 2 keys",
      ],
      [
        "a second export",
        exportOf(good) + exportOf(entry("b", "2")),
        "line 4 of the export follows the export's end line",
      ],
      ["a second head", exportOf(good, head(1)), "line 3 of the export is the header of another export"],
      ["an end without its count", exportOf(good, '{"end":true}'), "line 3 of the export is not an end line"],
      [
        "the first half of a pair in a key",
        exportOf(good, entry("k\uD83D", "1")),
        "line 3 of the export has half of a surrogate pair, \\ud83d, in its key",
      ],
      [
        "the second half in a value",
        exportOf(good, entry("k", "😀\uDE00")),
        "half of a surrogate pair, \\ude00, in its value",
      ],
      [
        "a line that was appended in UTF-16",
        Buffer.concat([Buffer.from(`${head(2)}\n${good}\n`), Buffer.from(entry("b", "2"), "utf16le")]),
        "line 3 is not UTF-8 text",
      ],
      [
        "Latin-1",
        Buffer.from(exportOf(good, entry("ü", "1")), "latin1"),
        "line 3 is not UTF-8 text: save it as UTF-8",
      ],
      [
        "two keys in one object",
        exportOf(good, '{"key":"b","value":"2","key":"c"}'),
        'line 3 of the export has the field "key" twice',
      ],
      ["a number for a value", exportOf(good, '{"key":"b","value":2}'), "has a value that is not a string"],
    ];
    for (const [what, input, says] of wrong) {
      it(`names the line of ${what}, after importing the keys before it`, async () => {
        const { code, err } = await run(["import"], input);
        expect(err).to.include(says).and.to.include("; 1 key before it was put (BAD_INPUT)");
        expect(code).to.equal(2);
        expect(await stored()).to.deep.equal([good]);
      });
    }

    it("keeps the later value of a repeated key, even if one is in base64", async () => {
      const again = '{"key":null,"keyBase64":"YQ==","value":"3","lease":null}';
      expect(await run(["import", "--batch", "1"], exportOf(good, entry("b", "2"), again))).to.deep.equal({
        code: 0,
        err: "",
        out: "imported 3 keys\n",
      });
      expect(await stored()).to.deep.equal([entry("a", "3"), entry("b", "2")]);
    });

    it("only warns if the header's count is wrong but the end line's is right", async () => {
      const { code, err } = await run(["import"], [head(5), good, end(1)].join("\n"));
      expect([code, err]).to.deep.equal([0, "warning: line 1 counts 5 keys, but the export has 1\n"]);
    });
  });

  describe("kv txn and kv put", () => {
    for (const [how, save] of Object.entries(SAVED)) {
      it(`accept both forms of a transaction, and a hex value, saved ${how}`, async () => {
        const json = '{"then":[\n{"op":"put","key":"json","value":"é😀"}]}\n';
        const said = [
          await run(["kv", "put", "hex", "-", "--value-encoding", "hex"], save("68\n69\n")),
          await run(["kv", "txn"], save(json)),
          await run(["kv", "txn"], save('version("text") = "0"\n\nput text é😀\n')),
        ];
        expect(said.map(({ err }) => err)).to.deep.equal(["", "", ""]);
        expect(await stored()).to.deep.equal([
          entry("hex", "hi"),
          entry("json", "é😀"),
          entry("text", "é😀"),
        ]);
      });
    }

    it("kv put stores a raw value unchanged, including its byte-order mark", async () => {
      await run(["kv", "put", "raw", "-"], "\uFEFFa\r\n");
      expect(await stored()).to.deep.equal([entry("raw", "\uFEFFa\r\n")]);
    });

    const put = '{"op":"put","key":"a","value":"1"}';
    for (const [input, says] of [
      [
        `{"then":[${put},{"op":"del","prefix":"\\ud800"}]}`,
        "then[1]: it has half of a surrogate pair, \\ud800",
      ],
      [`{"then":[{"op":"put","key":"a","value":"\\udfff"}]}`, "then[0]: it has half of a surrogate pair"],
      [
        `{"if":[{"key":"a","target":"version","relation":">","operand":0}],"if":[],"then":[${put}]}`,
        'the field "if" twice',
      ],
    ] as const) {
      it(`kv txn refuses a transaction with the error: ${says}`, async () => {
        const { code, err } = await run(["kv", "txn"], input);
        expect(err).to.include(says);
        expect([code, await stored()]).to.deep.equal([2, []]);
      });
    }
  });
});

describe("the parts that read an export", () => {
  it("linesOf gives the same lines when the input arrives one byte at a time", async () => {
    for (const [how, save] of Object.entries(EDITED)) {
      const bytes = [...save(`${ENTRIES.join("\n")}\n`)].map((byte) => Buffer.from([byte]));
      const texts: string[] = [];
      for await (const { text } of linesOf(Readable.from(bytes))) texts.push(text);
      expect(texts, how).to.deep.equal(ENTRIES);
    }
  });

  it("repeatedField compares unescaped names, and only within one object", () => {
    expect(repeatedField('{"a":{"a":1,"b":2},"b":[{"c":1},{"c":"\\",\\"c\\":"}],"d\\\\":"a"}')).to.equal(
      null,
    );
    expect(repeatedField('{"a":{"b":"\\\\"},"\\u0061" :2}')).to.equal("a");
  });
});
