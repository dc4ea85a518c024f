import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { skipWithout } from "../tests/kit/dist/index.js";

const ROOT = fileURLToPath(new URL("..", import.meta.url));

const withoutCodeBlocks = (text) => text.replace(/^ *(`{3,})[^`\n]*\n[^]*?^ *\1 *\r?$/gm, "");

/** The targets of inline links and of link definitions, except for those with a scheme. */
function relativeLinks(text) {
  const prose = withoutCodeBlocks(text).replace(/`[^`\n]*`/g, "code");
  return [...prose.matchAll(/\]\(([^\s)]+)[^)]*\)|^\[[^\]\n]+\]: +(\S+)/gm)]
    .map(([, inline, defined]) => inline ?? defined)
    .filter((target) => !/^[a-z][a-z\d+.-]*:/i.test(target));
}

/** Returns the anchors that GitHub generates for the headings. Repeated headings get -1, -2 and so on. */
function anchors(text) {
  const found = new Set();
  for (const [, heading] of withoutCodeBlocks(text).matchAll(/^#{1,6} +(.+)$/gm)) {
    const words = heading.trim().replace(/\]\([^)]*\)/g, "");
    const slug = words
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-");
    let anchor = slug;
    for (let repeat = 1; found.has(anchor); repeat += 1) anchor = `${slug}-${repeat}`;
    found.add(anchor);
  }
  return found;
}

/** Returns a message for each broken link. Only `files` count as targets, since a clone lacks ignored files. */
function brokenLinks(files, read) {
  const exists = (path) => path === "." || files.some((file) => `${file}/`.startsWith(`${path}/`));
  const leadsSomewhere = (page, link) => {
    const [name, anchor] = link.split("#").map(decodeURIComponent);
    const path = name === "" ? page : posix.join(posix.dirname(page), name).replace(/\/$/, "");
    if (!exists(path)) return false;
    return anchor === undefined || !path.endsWith(".md") || anchors(read(path)).has(anchor);
  };
  return files
    .filter((file) => file.endsWith(".md"))
    .flatMap((page) =>
      relativeLinks(read(page))
        .filter((link) => !leadsSomewhere(page, link))
        .map((link) => `${page}: ${link}`),
    );
}

describe("relative links in Markdown", () => {
  it("lead to a file and a heading, in every tracked page", function () {
    if (!existsSync(join(ROOT, ".git"))) {
      console.log("skipped: this is no git checkout, so the tracked files are unknown");
      this.skip();
    }
    skipWithout(this, "git");
    // The checkout may belong to a different user than the one running the tests.
    const listed = execFileSync("git", ["-c", "safe.directory=*", "ls-files", "-z"], { cwd: ROOT });
    const files = String(listed)
      .split("\0")
      .filter((file) => file !== "" && existsSync(join(ROOT, file)));
    expect(files).to.include("README.md");
    expect(brokenLinks(files, (file) => readFileSync(join(ROOT, file), "utf8"))).to.deep.equal([]);
  });

  it("are reported when the file or the heading is missing, and only then", () => {
    const good = ["docs", "docs/", "docs/b.md#its-json-flag", "docs/b.md#twice-1", "#top", "https://a.test"];
    const bad = ["doc", "b.md", "docs/b.md#twice-2", "docs/b.md#comment", "#twice"];
    const pages = {
      "a.md": `# Top\n${[...good, ...bad].map((link) => `[\`a\`](${link})`).join(" ")}\n\`[a](code.md)\``,
      "docs/b.md": [
        "## It's `json`: flag",
        "## Twice\n## Twice",
        "```sh\n# comment\n[a](fenced.md)\n```",
        "[up](../a.md#top)\n[name]: gone.md",
      ].join("\n"),
    };
    expect(brokenLinks(Object.keys(pages), (file) => pages[file])).to.deep.equal([
      ...bad.map((link) => `a.md: ${link}`),
      "docs/b.md: gone.md",
    ]);
  });
});
