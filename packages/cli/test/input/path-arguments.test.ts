import { existsSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { directoryForEachTest } from "@raftkv/kit";
import { raftkv } from "../support/captured.js";

const CA = readFileSync(new URL("../../../../tests/certificates/ca.pem", import.meta.url), "utf8");
const NODE = "node start --name n1 --init --listen-client 127.0.0.1:1 --listen-peer 127.0.0.1:2";
const LIST = "--initial-cluster n1=127.0.0.1:2";

/** Command lines whose next argument is a directory. */
const WITH_DIRECTORY = [
  `${NODE} ${LIST} --check --data-dir`,
  `snapshot restore s --name n1 ${LIST} --data-dir`,
  "snapshot restore s --dir",
  "cluster status --dir",
  "cluster stop --dir",
  "wal verify",
];
const WITH_FILE = [
  "node start --config",
  "snapshot save",
  "snapshot inspect",
  "snapshot restore",
  "import --endpoints 127.0.0.1:1",
  "status --endpoints 127.0.0.1:1 --cacert",
];

describe("paths on the command line", () => {
  const folder = directoryForEachTest();
  const run = (line: string, ...more: string[]) => raftkv([...line.split(" "), ...more], { cwd: folder() });

  for (const line of [...WITH_DIRECTORY, ...WITH_FILE]) {
    it(`${line} refuses a path with a literal quote, tilde or CR, and creates nothing`, async () => {
      for (const [path, named] of [
        ['"/srv/data"', `has '"'`],
        ["~/data", "has '~'"],
        ["base\r/data", "has '\\r'"],
      ] as const) {
        const { code, err } = await run(line, path);
        expect(err).to.contain(named);
        expect(code).to.equal(2);
      }
      expect(readdirSync(folder())).to.deep.equal([]);
    });
  }

  it("commands exit with 69 (NOT_MOUNTED) if the directory's disk is not mounted", async function () {
    if (!existsSync("/proc/self/mountinfo")) {
      console.warn("      skipped: this system does not tell what is mounted");
      this.skip();
    }
    // This marker file records that "disk" was once a mount point.
    writeFileSync(join(folder(), ".disk.raftkv-mount"), "");
    for (const line of WITH_DIRECTORY) {
      const { code, err } = await run(line, join(folder(), "disk", "n1"));
      expect(err, line).to.match(/disk was a mount point but is not mounted now.*\(NOT_MOUNTED\)/);
      expect(code, line).to.equal(69);
    }
  });

  it("node start and node start --check exit with 69 if a certificate file does not exist yet", async () => {
    const late = join(folder(), "late.pem");
    for (const line of [`${NODE} ${LIST}`, `${NODE} ${LIST} --check`]) {
      const { code, err } = await run(line, "--data-dir", folder(), "--cert-file", late, "--key-file", late);
      expect(err).to.match(/fails with ENOENT \(BAD_CONFIGURATION\)/);
      expect(code).to.equal(69);
    }
  });

  it("names the line of a damaged certificate in --cacert and --cert", async () => {
    writeFileSync(join(folder(), "several.pem"), CA + CA.slice(1) + CA);
    for (const option of ["--cacert", "--cert"]) {
      const { code, err } = await run("status --endpoints 127.0.0.1:1", option, "several.pem");
      expect(err).to.match(new RegExp(`^error: ${option} .*: line ${CA.split("\n").length} has a BEGIN`));
      expect(code).to.equal(2);
    }
  });

  it("error messages escape control characters instead of sending them to the terminal", async () => {
    for (const [line, typed, shown] of [
      ["node start --name", "n\r1", "n\\r1"],
      ["kv get k --timeout", "\u001b[2J", "\\x1b[2J"],
      ["status", "a\u009bb\u202e", "a\\x9bb\\u{202e}"],
    ] as const) {
      const { err } = await run(line, typed);
      expect(err).to.contain(shown);
      expect(err.trimEnd()).not.to.match(/[\p{Cc}\p{Cf}]/u);
    }
  });
});
