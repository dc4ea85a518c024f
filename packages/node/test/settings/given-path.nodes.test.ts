// Env files, systemd units and YAML do not process text as a shell does. A path can therefore arrive with quotes, a
// tilde, an unexpanded variable or a carriage return, and would silently name the wrong directory.
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { planCluster } from "@raftkv/kit/cluster";
import { ConfigurationError, checkStart, formatHostPort, parseNodeOptions, startNode } from "@raftkv/node";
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
    return directoryPath({ setting: "--data-dir", text }, { cwd: folder, env: { HOME: folder } });
  }

  function putNodeInto(text: string): string {
    const path = resolve(folder, text);
    mkdirSync(path, { recursive: true });
    writeFileSync(join(path, "node.json"), "{}");
    return path;
  }

  /** Each row has a suspicious path, and the words with which the error names its flaw. */
  const odd: readonly (readonly [string, string])[] = [
    ['"/srv/data"', 'a quote (") at its start'],
    ["'/srv/data'", "a quote (') at its start"],
    ["“/srv/data”", "a quote (“) at its start"],
    ['data"', 'a quote (")'],
    [" /srv/data", "a space at its start"],
    ["\ufeff/srv/data", "a byte-order mark (U+FEFF) at its start"],
    ["~/data", "a tilde (~)"],
    ["$HOME/data", "a variable ($HOME)"],
    ["data/${NAME}", "a variable (${NAME})"],
    ["data/%i", "a placeholder (%i)"],
    ["file:///srv/data", "the start of a URL (file:///)"],
    ["base\r/n1", "a carriage return (\\r)"],
    ["base /n1", "a space at the end of a name"],
    ["data\u200b", "the character U+200B"],
    ["da\u001b[2Jta", "the character U+001B"],
    ["data # the fast disk", "a comment (#)"],
  ];
  for (const [text, named] of odd) {
    it(`is refused for ${named}, unless a node's data exists under that literal name`, () => {
      expect(() => read(text))
        .to.throw(ConfigurationError, named)
        .with.property("message")
        .that.does.not.match(/[\p{Cc}\p{Cf}]/u);
      const path = putNodeInto(text);
      expect(read(text)).to.equal(path);
    });
  }

  it("is accepted with unusual but plausible characters", () => {
    for (const text of ["my data", "o'brien/data", "a~b", "./~", "n#1", "job%2Fmain", "US$", "données/数据"])
      expect(read(text)).to.equal(resolve(folder, text));
  });

  it("is accepted with a dollar sign inside a word, unless that looks like a variable", () => {
    for (const text of ["my$data", "ca$h/n1", "Prüf$tand"])
      expect(read(text)).to.equal(resolve(folder, text));
    for (const text of ["n$ID", "n${id}", "raftkv-$name", "data/$name"])
      expect(() => read(text), text).to.throw(ConfigurationError, "a variable");
  });

  it("is accepted literally once its directory exists, as the error advises", () => {
    for (const text of ["Team #blue", "data/$RECYCLE", "%d/n1"]) {
      expect(() => read(text), text).to.throw(ConfigurationError, "make the directory first");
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
      expect(() => read(`data${end}`)).to.throw(ConfigurationError, "this one ends with a");
      expect(read(`other${end}`)).to.equal(join(folder, "other"));
      const path = putNodeInto(`data${end}`);
      expect(read(`data${end}`)).to.equal(path);
      rmSync(path, { recursive: true });
    }
  });

  it("is refused after a correction while the data is still under the misspelled path (R25)", () => {
    const spellings = ["*\r", "* ", '"*"', "'*'", "file://*"].map(
      (form) => (path: string) => form.replace("*", path),
    );
    const belowHome = ["~", "$HOME", "${HOME}"].map(
      (home) => (path: string) => home + path.slice(folder.length),
    );
    const inTheMiddle = (path: string): string => path.replace(/\/n1$/, "\r/n1");
    for (const [at, spell] of [...spellings, ...belowHome, inTheMiddle].entries()) {
      const meant = join(folder, `base${at}`, "n1");
      putNodeInto(spell(meant));
      expect(() => read(meant), spell(meant)).to.throw(ConfigurationError, "holds data. Move that there");
      putNodeInto(meant);
      expect(read(meant)).to.equal(meant);
    }
  });

  it("is checked in variables and in the configuration file, for every setting that is a path", () => {
    const config = join(folder, "n1.yaml");
    writeFileSync(config, "data-dir: ~/data\n");
    expect(() => parseNodeOptions({ ...NODE, config }, {})).to.throw(/n1.yaml:1: data-dir .* a tilde/);
    expect(() => parseNodeOptions(NODE, { RAFTKV_CONFIG: `"${config}"` })).to.throw(
      /RAFTKV_CONFIG .* a quote/,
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
        new RegExp(`^${name} .* a quote`),
      );
  });

  it("is read from a configuration file with any line endings, and in UTF-16", () => {
    const config = join(folder, "n1.yaml");
    const dataDir = join(folder, "données");
    const text = `# n1\ndata-dir: ${dataDir}\ntick-ms: 20\n`;
    const utf16 = Buffer.from(`\ufeff${text}`, "utf16le");
    for (const saved of [text.replaceAll("\n", "\r"), text.replaceAll("\n", "\r\n"), utf16]) {
      writeFileSync(config, saved);
      expect(parseNodeOptions({ ...NODE, config }, {})).to.include({ dataDir, tickMs: 20 });
    }
    writeFileSync(config, text, "latin1");
    expect(() => parseNodeOptions({ ...NODE, config }, {})).to.throw("a byte that is no UTF-8");
    writeFileSync(config, text.replace(": ", ":\u00a0"));
    expect(() => parseNodeOptions({ ...NODE, config }, {})).to.throw("line 2 has a no-break space");
  });

  it("still opens a node that was created under a suspicious name, with a warning", async () => {
    const nodes = await planCluster({ nodes: 1 });
    const options = { ...nodes.option("n1"), dataDir: join(folder, "data\r") };
    const node = await startNode(options);
    await node.close();
    const listenClient = formatHostPort(options.listenClient);
    const raw = { name: "n1", listenClient, listenPeer: formatHostPort(options.listenPeer) };
    const report = await checkStart(raw, { RAFTKV_DATA_DIR: options.dataDir });
    expect(report.options.dataDir).to.equal(options.dataDir);
    expect(report.resumes).to.equal(true);
    expect(report.remarks.join()).to.contain('data\\r", has a carriage return');
  });
});
