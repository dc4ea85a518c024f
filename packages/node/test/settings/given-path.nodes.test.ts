// Env files, systemd units and YAML do not process text as a shell does. A path can therefore arrive with quotes, a
// tilde, an unexpanded variable or a carriage return, and would silently name the wrong directory.
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { ConfigurationError, parseNodeOptions } from "@raftkv/node";
import { expect } from "chai";
import { pemFile } from "@raftkv/kit";
import { directoryPath } from "../../dist/settings/given-path.js";

const NODE = { name: "n1", listenClient: "127.0.0.1:7401", listenPeer: "127.0.0.1:7501" };

describe("a path in a setting", () => {
  let folder = "";
  beforeEach(() => {
    folder = realpathSync(mkdtempSync(join(tmpdir(), "raftkv-paths-")));
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  function read(text: string): string {
    return directoryPath(
      { setting: "--data-dir", text },
      { cwd: folder, env: { HOME: join(folder, "home") } },
    );
  }

  function putNodeInto(text: string): string {
    const path = resolve(folder, text);
    mkdirSync(path, { recursive: true });
    writeFileSync(join(path, "node.json"), "{}");
    return path;
  }

  const mistaken = [
    '"/srv/data"',
    "'/srv/data'",
    "“/srv/data”",
    " /srv/data",
    "\ufeff/srv/data",
    "~/data",
    "$HOME/data",
    "file:///srv/data",
    "base\r/n1",
  ];
  for (const text of mistaken) {
    it(`is refused as ${encodeURI(text)}, and data under that literal name must be moved first (R25)`, () => {
      expect(() => read(text))
        .to.throw(ConfigurationError, "no shell removes or replaces")
        .with.property("message")
        .that.does.not.match(/[\p{Cc}\p{Cf}]/u);
      putNodeInto(text);
      expect(() => read(text)).to.throw(ConfigurationError, `first move "${folder}`);
    });
  }

  it("is refused once corrected, while its data still lies under the mistaken name (R25)", () => {
    for (const [before, corrected] of [
      ["~/a", "home/a"],
      ["$HOME/b", "home/b"],
      ["c\r/n1", "c/n1"],
      ['"d"', "d"],
      [` ${folder}/e`, `${folder}/e`],
    ] as const) {
      putNodeInto(before);
      expect(() => read(corrected), before).to.throw(ConfigurationError, "holds data. Move that there");
    }
  });

  it("is accepted with unusual but plausible characters", () => {
    for (const text of [
      "my data",
      "o'brien/data",
      "a~b",
      "./~",
      "n#1",
      "job%2Fmain",
      "US$",
      "données/数据",
      "داده\u200cها",
    ])
      expect(read(text)).to.equal(resolve(folder, text));
  });

  it("is accepted with a variable, a quote or a comment only once its directory exists", () => {
    for (const text of [
      "Team #blue",
      "data/$RECYCLE",
      "n${id}",
      'data"',
      "data/%i",
      "a /n1",
      "data'",
      "data\u200b",
    ]) {
      expect(() => read(text), text).to.throw(ConfigurationError, "no shell removes or replaces");
      mkdirSync(join(folder, text), { recursive: true });
      expect(read(text)).to.equal(join(folder, text));
    }
  });

  it("is accepted below an existing folder, whatever that folder is called", () => {
    mkdirSync(join(folder, '"$work" #a'));
    expect(read(join(folder, '"$work" #a', "n1"))).to.equal(join(folder, '"$work" #a', "n1"));
  });

  it("loses trailing white space, unless a directory has that literal name", () => {
    for (const end of ["\r", " ", "\t", " \r\n"]) {
      expect(read(`data${end}`)).to.equal(join(folder, "data"));
      mkdirSync(join(folder, `data${end}`));
      expect(() => read(`data${end}`)).to.throw(ConfigurationError, "first move");
    }
  });

  it("is checked in variables and in the configuration file, for every setting that is a path", () => {
    const config = join(folder, "n1.yaml");
    writeFileSync(config, "data-dir: ~/data\n");
    expect(() => parseNodeOptions({ ...NODE, config }, {})).to.throw(/n1.yaml:1: data-dir .* has '~'/);
    expect(() => parseNodeOptions(NODE, { RAFTKV_CONFIG: `"${config}"` })).to.throw(
      /RAFTKV_CONFIG .* has '"'/,
    );
    const files = {
      RAFTKV_CONFIG: config,
      RAFTKV_DATA_DIR: join(folder, "data"),
      RAFTKV_CERT_FILE: pemFile("server"),
      RAFTKV_KEY_FILE: pemFile("server-key"),
      RAFTKV_TRUSTED_CA_FILE: pemFile("ca"),
      RAFTKV_PEER_CERT_FILE: pemFile("server"),
      RAFTKV_PEER_KEY_FILE: pemFile("server-key"),
      RAFTKV_PEER_TRUSTED_CA_FILE: pemFile("ca"),
    };
    const raw = { ...NODE, name: undefined, clientCertAuth: true };
    const env = { ...files, RAFTKV_NAME: "n1" };
    const fromWindows = Object.fromEntries(Object.entries(env).map(([name, text]) => [name, `${text}\r`]));
    expect(parseNodeOptions(raw, fromWindows)).to.deep.equal(parseNodeOptions(raw, env));
    for (const [name, path] of Object.entries(files))
      expect(() => parseNodeOptions(raw, { ...env, [name]: `'${path}'` })).to.throw(
        new RegExp(`^${name} .* no shell`),
      );
  });

  it("is read from a configuration file with any line endings, but only in UTF-8", () => {
    const config = join(folder, "n1.yaml");
    const dataDir = join(folder, "données");
    const text = `# n1\ndata-dir: ${dataDir}\ntick-ms: 20\n`;
    for (const saved of [text.replaceAll("\n", "\r"), text.replaceAll("\n", "\r\n"), `\ufeff${text}`]) {
      writeFileSync(config, saved);
      expect(parseNodeOptions({ ...NODE, config }, {})).to.include({ dataDir, tickMs: 20 });
    }
    for (const encoding of ["latin1", "utf16le"] as const) {
      writeFileSync(config, text, encoding);
      expect(() => parseNodeOptions({ ...NODE, config }, {})).to.throw("save it as UTF-8");
    }
  });
});
