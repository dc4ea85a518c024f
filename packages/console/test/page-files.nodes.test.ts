import { readFileSync } from "node:fs";
import { expect } from "chai";
import { startConsole, urlOf } from "./support/browser.js";

const BYTES_MAX = 100_000;
/** The page's libraries are the development dependencies that are not ours and not for tests. */
const NOT_BUNDLED = /^@raftkv\/|^@types\/|^axe-core$/;

describe("the files of the page", () => {
  let url: string;
  before(async () => {
    url = urlOf(await startConsole());
  });

  it("take less than 100 kB on the wire", async () => {
    const html = await (await fetch(url)).text();
    const paths = [...html.matchAll(/(?:src|href)="([^"#]+)"/g)].map(([, path = ""]) => path);
    expect(paths).to.include.members(["console/page.js", "console/page.css"]);
    let bytes = 0;
    for (const path of ["", ...paths]) {
      const response = await fetch(url + path);
      await response.arrayBuffer();
      expect([response.status, response.headers.get("content-encoding")], path).to.deep.equal([200, "gzip"]);
      bytes += Number(response.headers.get("content-length") ?? NaN);
    }
    console.log(`      ${bytes} bytes`);
    expect(bytes).to.be.below(BYTES_MAX);
  });

  it("include the license of every bundled library", async () => {
    const manifest = readFileSync(new URL("../package.json", import.meta.url), "utf8");
    const { devDependencies } = JSON.parse(manifest) as { devDependencies: object };
    const notices = (await (await fetch(`${url}console/licenses.txt`)).text()).split(
      /^(?=\S+ \d\S* \(.*\)$)/m,
    );
    for (const name of Object.keys(devDependencies).filter((one) => !NOT_BUNDLED.test(one)))
      expect(
        notices.find((notice) => notice.startsWith(`${name} `)),
        name,
      ).to.match(/Copyright/);
  });
});
