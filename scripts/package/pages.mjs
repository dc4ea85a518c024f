// The package ships the manual and the alerts, but not the sources, tests and examples to which its pages also link.
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

export const MANUAL = ["README.md", "CHANGELOG.md", "docs", "contrib/prometheus"];
/** Matches code, which is left unchanged, or a link to a relative path. */
const LINK = /```[^]*?```|`[^`\n]*`|!?\[([^[\]]*)\]\(([^\s:#)]+)(?:#[^)]*)?\)/g;

/** Replaces each link that leads out of the manual in `root` by its text. */
export function removeDeadLinks(root) {
  const docs = readdirSync(join(root, "docs"), { recursive: true });
  for (const page of [...MANUAL, ...docs.map((name) => join("docs", name))]) {
    if (!page.endsWith(".md")) continue;
    const isShipped = (path) => MANUAL.some((one) => `${join(dirname(page), path)}/`.startsWith(`${one}/`));
    const text = readFileSync(join(root, page), "utf8");
    writeFileSync(
      join(root, page),
      text.replace(LINK, (whole, words, path) => (path === undefined || isShipped(path) ? whole : words)),
    );
  }
}
