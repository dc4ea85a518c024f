import { readFileSync } from "node:fs";
import { expect } from "chai";
import { manifestOf } from "../install.mjs";
import { withTable } from "./node-versions.mjs";
import { tarballName } from "./pack.mjs";
import { Failure, Skipped, exitCodeOf, installStep, step, userEnvironment } from "./steps.mjs";

describe("the checks of the packages", () => {
  const failureOf = (promise) => promise.then(() => null).catch((error) => error);
  const sh = (script) => ["sh", "-c", script];

  it("fail by a step's exit code or output, and are skipped only for a missing registry", async () => {
    const expected = /^hello$/m;
    const passed = await failureOf(step(sh("echo hello"), { expected }));
    const wrong = await failureOf(step(sh("echo goodbye"), { expected }));
    const refused = await failureOf(step(sh("echo ECONNREFUSED; exit 3")));
    const offline = await failureOf(installStep(sh("echo ENOTFOUND >&2; exit 1")));
    const broken = await failureOf(installStep(sh("echo EUNSUPPORTEDPROTOCOL; exit 1")));
    expect(wrong).to.be.instanceOf(Failure);
    expect(offline).to.be.instanceOf(Skipped);
    const codes = [passed, offline, wrong, refused, broken].map((failure) => exitCodeOf([null, failure]));
    expect(codes).to.deep.equal([0, 77, 1, 1, 1]);
    expect(exitCodeOf([offline, wrong])).to.equal(1);
  });

  it("keep the checkout and the user's cluster out of the shell, and the registry in", () => {
    const env = userEnvironment(["/tool"], {
      PATH: "/checkout/node_modules/.bin:/usr/bin",
      RAFTKV_ENDPOINTS: "127.0.0.1:1",
      npm_config_local_prefix: "/checkout",
      npm_config_registry: "http://127.0.0.1:2",
    });
    expect(env).to.include({ PATH: "/tool:/usr/bin", npm_config_registry: "http://127.0.0.1:2" });
    expect(env).to.not.have.any.keys("RAFTKV_ENDPOINTS", "npm_config_local_prefix");
  });

  it("find the tarball of this version in the docs", () => {
    const guide = readFileSync("docs/getting-started.md", "utf8");
    const named = (guide + readFileSync("contrib/README.md", "utf8")).match(/raftkv-[\d.]+tgz/g);
    expect([...new Set(named)]).to.deep.equal([tarballName(manifestOf("."))]);
  });

  it("replace the table of Node.js versions, and nothing else on its page", () => {
    const page = "a\n\n| Node.js | old |\n|---|---|\n| 18 | works |\n\n| other |\n";
    const heads = `| Node.js | ${process.platform} ${process.arch} |\n|---|---|`;
    expect(withTable(page, [["20.1.0", "fails"]])).to.equal(
      `a\n\n${heads}\n| 20.1.0 | fails |\n\n| other |\n`,
    );
    expect(withTable(readFileSync("contrib/README.md", "utf8"), [["1", "x"]])).to.contain("| 1 | x |");
    expect(() => withTable("a\n", [])).to.throw("has no table");
  });
});
