import { gzipSync } from "node:zlib";
import { expect } from "chai";
import { parse } from "dotenv";
import { commandsOnOneNode } from "../support/one-node-commands.js";

const LONG = "12345678901234567890";
/** For each format, a file with its tricky cases, and the keys and values that an import must store. */
const SAMPLES: Record<string, readonly [text: string, keys: Record<string, string>]> = {
  env: [
    `# shop\nZIP=01234\nexport V = 1.10 # why\nNONE= # unset\n\nPEM="a\nü\\nc"\nCOLOR=#fff\nDIR='C:\\new\\'\nURL='#a #b' # it's\n__proto__=\${X}\nZIP=04109\n`,
    {
      ZIP: "04109",
      V: "1.10",
      NONE: "",
      PEM: "a\nü\nc",
      COLOR: "#fff",
      DIR: "C:\\new\\",
      URL: "#a #b",
      ["__proto__"]: "${X}",
    },
  ],
  json: [
    `{\n // shop\n "db": {"v": 1.10, "id": ${LONG}, "o": {}},\n "l": [1.0, {"a": "ü"}], "n": null,\n}\n`,
    { "db/v": "1.10", "db/id": LONG, "db/o": "{}", l: '[1.0,{"a":"ü"}]', n: "null" },
  ],
  yaml: [
    `---\na: &a\n  zip: 01234\n  on: no\nb:\n  zip: !!str ${LONG}\n  <<: *a\nl: [1.10, 007, "1", no, x: y]\ntext: |\n  a\n  ü\nnone:\n---\n`,
    {
      "a/zip": "01234",
      "a/on": "no",
      "b/zip": LONG,
      "b/on": "no",
      l: '[1.10,"007","1","no",{"x":"y"}]',
      text: "a\nü\n",
      none: "",
    },
  ],
  consul: [
    `[\n {"key": "a/ü", "flags": 7, "value": "bm8="},\n {"Key": "b", "Value": null},\n {"Key": "lock", "Value": null, "Session": "s"}\n]\n`,
    { "a/ü": "no", b: "" },
  ],
  lines: [
    `{"key":"ü","value":${LONG}}\n\n{"keyBase64":"Yg==","value":{"a":1.10}}\n{"key":"lock","value":"","lease":7}\n`,
    { ü: LONG, b: '{"a":1.10}' },
  ],
};

/** The ways in which editors and shells encode the same text. */
const SAVED: Record<string, (text: string) => Buffer> = {
  Notepad: (text) => Buffer.from(`\uFEFF${text.replaceAll("\n", "\r\n")}`),
  "CR alone, unended": (text) => Buffer.from(text.trimEnd().replaceAll("\n", "\r")),
  gzip: (text) => gzipSync(text),
};

/** Returns YAML with `count` further anchors. `make` builds each one's value from an alias of the previous one. */
const chain = (count: number, make: (before: string) => string): string =>
  `a0: &a0 x\n${Array.from({ length: count }, (_, at) => `a${at + 1}: &a${at + 1} ${make(`*a${at}`)}\n`).join("")}`;
/** Files that must be refused. "secret" marks a value that the error message must not quote. */
const BAD: readonly (readonly [format: string, text: string, cause: RegExp])[] = [
  ["env", 'A="1\n2"\na secret\n', /line 3 is not NAME=value/],
  ["env", "A=1\nB=secret\xfc\n", /line 2 is not UTF-8/],
  ["env", "A\0=\u00001\0", /line 1 is not UTF-8/],
  ["env", 'A="C:\\new"', /line 1 .*single quotes/],
  ["yaml", "a:\n\xc2\xa0\xc2\xa0b: 1", /line 2 has a no-break space/],
  ["lines", '[{"key":"a","flags":0,"value":"bm8="}]', /base64.*--format consul/],
  ["env", 'A="["#general","#ops"]"', /line 1 has a quote whose end is unclear/],
  ["env", 'A="{"a":" #1"}"', /line 1 has a quote whose end is unclear/],
  ["env", "A=1\nB=2\x1a", /line 2 is not UTF-8/],
  ["env", "# nothing\n", /holds no keys/],
  ["env", "a:\n  b: secret\n", /line 1 is not NAME=value/],
  ["json", '{"a":1,\n"b":01}', /line 2 is not JSON at column 6/],
  ["json", '{"a":1,\n"b":"secret"', /line 2 .*ends too early/],
  ["json", '{"a":{"b":1},\n"a":{"c":2}}', /line 2 repeats the name "a" of line 1/],
  ["json", '{"a":{"b":1},\n"a/b":2}', /line 2 repeats the key/],
  ["json", '{"a":"\\ud800"}', /line 1 has half of a surrogate/],
  ["json", "[".repeat(100_000), /64 levels/],
  ["yaml", "[".repeat(100_000), /64 levels/],
  ["yaml", chain(70, (before) => `[${before}]`), /64 levels/],
  ["yaml", chain(40, (before) => `[${before}, ${before}]`), /limit of 5000000 values/],
  ["yaml", "a: &a [*a]", /line 1 has an alias/],
  ["yaml", "a:\n\tb: secret\n", /line 2 is not YAML: Tabs/],
  ["yaml", "a: 1\n---\nb: 2\n", /line 3 begins a second document/],
  ["yaml", "a: 1\nb: !secret\n", /line 2 has a tag/],
  ["yaml", "a: {{ b }}\n", /line 1 has a name that is not text/],
  ["yaml", " ".repeat(9_000_000), /more than 8 MiB/],
  ["properties", "a=1\nb=secret\\users\n", /line 2 has a \\u without/],
  ["properties", "a=1\n#---\nb=2\n", /line 3 begins a second document/],
  ["consul", '[{"key":"a",\n"value":"secret"}]', /line 2 .*base64/],
  ["lines", '{"key":"a","value":""}\n{"key":"b"}', /line 2 needs either "value"/],
  ["lines", `{"key":"a","value":""}\n{"key":"b","value":"${"x".repeat(2_000_000)}"}`, /"b" \(line 2\)/],
];

describe("raftkv import --format", () => {
  const { must, run } = commandsOnOneNode();
  const keysIn = (lines: string, prefix = ""): object =>
    Object.fromEntries(
      lines
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line))
        .filter(({ key }) => key !== undefined)
        .map(({ key, value }) => [key.slice(prefix.length), value]),
    );

  for (const [format, [text, keys]] of Object.entries(SAMPLES)) {
    it(`stores the values of ${format} as typed`, async () => {
      await must(`import --format ${format} --into ${format}`, { input: Buffer.from(text) });
      expect(keysIn(await must(`export ${format} --prefix`), `${format}/`)).to.deep.equal(keys);
    });

    it(`reads and recognizes ${format} however it was saved, and a dry run writes nothing`, async () => {
      const before = await must("export");
      for (const [how, save] of Object.entries(SAVED)) {
        const input = save(text);
        expect(keysIn(await must(`import --format ${format} --dry-run`, { input })), how).to.deep.equal(keys);
        expect((await run(["import"], { input })).err, how).to.contain("needs --format env|json");
      }
      expect(await must("export")).to.equal(before);
    });
  }

  it("skips the lines of a .env file that dotenv skips", async () => {
    const text = "; A=0\n[db]\nA=1\nB\nexport C # why\n  [x] D=1\nE=[1];\n";
    expect(keysIn(await must("import --format env --dry-run", { input: Buffer.from(text) }))).to.deep.equal(
      parse(text),
    );
  });

  for (const [format, text, cause] of BAD)
    it(`writes nothing and quotes no value for ${format} with ${cause}`, async () => {
      const before = await must("export");
      const { code, err } = await run(["import", "--format", format, "--batch", "1"], {
        input: Buffer.from(text, "latin1"),
      });
      expect(err).to.match(cause).and.not.to.contain("secret");
      expect(code).not.to.equal(0);
      expect(await must("export")).to.equal(before);
    });

  it("warns where a value may not be what its author meant", async () => {
    for (const [format, text, a] of [
      ["env", 'a="{\\"c\\":\\"#f\\"}"', '{\\"c\\":\\"#f\\"}'],
      ["env", "a=$HOME", "$HOME"],
      ["env", "a= #fff", ""],
      ["yaml", "a: #fff", ""],
      ["yaml", "a: &x1", ""],
      ["lines", '[{"key":"a","value":1,"ttl":5}]', "1"],
    ] as const) {
      const { err, out } = await run(["import", "--format", format, "--dry-run"], {
        input: Buffer.from(text),
      });
      expect(err, text).to.contain("warning: line 1");
      expect(keysIn(String(out)), text).to.deep.equal({ a });
    }
  });

  const dryRun = async (format: string, text: string) => {
    const { err, out } = await run(["import", "--format", format, "--dry-run"], { input: Buffer.from(text) });
    return { keys: keysIn(String(out)), warnings: err.match(/(?<=^warning: line )\d+/gm) ?? [] };
  };

  it("reads from a .env file what dotenv reads", async () => {
    const text = [
      'JSON="{"beta":true,"regions":["eu"]}" # why',
      "APOSTROPHE='it's'",
      'TWO="a" and "b"',
      "COLON: x",
      "CURLY=“x”",
      String.raw`DIR="C:\dir\"`,
      'OPEN="x',
      'LINES="a',
      'b"',
    ].join("\n");
    expect(await dryRun("env", text)).to.deep.equal({
      keys: parse(text),
      warnings: ["2", "3", "5", "6", "7"],
    });
    expect((await dryRun("env", 'A="{"color":"#fff"}"')).keys).to.deep.equal({ A: '{"color":"#fff"}' });
    expect((await dryRun("env", 'A="{"pem":"a\\nb"}"')).keys).to.deep.equal({ A: '{"pem":"a\\nb"}' });
  });

  it("gives YAML's booleans and nulls in a list their JSON, and warns of words that readers disagree on", async () => {
    const text = "top: &no False\nl:\n- [TRUE, *no, ~, 'False', !!str ~, !!int '5']\n- a:\n- 0755\n- off\n";
    expect(await dryRun("yaml", text)).to.deep.equal({
      keys: { top: "False", l: '[[true,false,null,"False","~",5],{"a":null},"0755","off"]' },
      warnings: ["5", "6"],
    });
  });

  it("lets a second << win with a warning, and the first item of one <<", async () => {
    const text = "a: &a {x: 1}\nb: &b {x: 2}\nc:\n  <<: *a\n  <<: *b\nd:\n  <<: [*a, *b]\n";
    expect(await dryRun("yaml", text)).to.deep.equal({
      keys: { "a/x": "1", "b/x": "2", "c/x": "2", "d/x": "1" },
      warnings: ["5"],
    });
  });

  it("reads properties as Java does, and warns of their escapes in a .env file", async () => {
    const lines = [
      "! a comment is not continued \\",
      String.raw`url = jdbc\:x\=\u00FC\t#1 `,
      String.raw`a\ b\:c:=\\`,
      "  list one,\\",
      "    #two",
      "bare",
      "last=\\",
    ];
    expect(await dryRun("properties", lines.join("\r\n"))).to.deep.equal({
      keys: { url: "jdbc:x=ü\t#1 ", "a b:c": "=\\", list: "one,#two", bare: "", last: "" },
      warnings: [],
    });
    expect((await dryRun("env", "a=x\\:y\nb=\\u00fc\nc=C:\\users")).warnings).to.deep.equal(["1", "2"]);
  });

  it("takes a --batch beyond the cluster's limit as that limit", async () => {
    const input = Buffer.from(Array.from({ length: 1_100 }, (_, at) => `K${at}=1\n`).join(""));
    await must("import --format env --into batch/ --batch 10000", { input });
    const lines = await must("kv history batch/ --prefix --json");
    expect(lines.match(/"puts":\d+/g)).to.deep.equal(['"puts":76', '"puts":1024']);
  });

  it("keeps existing keys with --if-absent, and a line's time to live", async () => {
    await must("kv put if:a old");
    const input = Buffer.from('{"key":"a","value":"new"}\n{"key":"b","value":"new","ttlMs":3600000}');
    expect(await must("import --format lines --into if: --if-absent --json", { input })).to.equal(
      '{"keys":1}\n',
    );
    expect(await must("export if: --prefix"))
      .to.contain('"if:a","value":"old"}')
      .and.to.contain('"if:b","value":"new","ttlMs"');
  });

  it("refuses --dry-run and --into without a format, and an empty prefix", async () => {
    for (const args of [["--dry-run"], ["--into", "a/"], ["--into", "", "--format", "env"]])
      expect((await run(["import", ...args], { input: Buffer.from("A=1") })).err).to.contain(`${args[0]} `);
  });
});
