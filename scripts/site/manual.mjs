// typedoc takes a page's title and section from its front matter, which GitHub would show. So it reads a copy.
import { cpSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { MANUAL, removeDeadLinks } from "../package/pages.mjs";

/** Returns the section of each page, in the order of the navigation. The guides follow docs/README.md. */
function sectionsOfPages() {
  // typedoc puts the section "none" at the top, outside any folder.
  const sections = new Map([["docs/README.md", "none"]]);
  const add = (page, section) => sections.has(page) || sections.set(page, section);
  for (const part of readFileSync("docs/README.md", "utf8").split(/^## /m).slice(1))
    for (const [, name] of part.matchAll(/\]\(([\w-]+\.md)\)/g)) add(`docs/${name}`, part.split(/\r?\n/)[0]);
  const folders = {
    docs: "More guides",
    "docs/reference": "Reference",
    "docs/internals": "Internals",
    "docs/internals/decisions": "Decisions",
  };
  for (const [folder, section] of Object.entries(folders))
    for (const name of readdirSync(folder).toSorted())
      if (name.endsWith(".md")) add(`${folder}/${name}`, section);
  return sections.set("CHANGELOG.md", "Reference");
}

/**
 * Copies the manual to `root` as the package ships it, so a link to the sources becomes its text.
 * Returns the paths of the copied pages and the sections, both in the order of the navigation.
 */
export function copyManual(root) {
  rmSync(root, { recursive: true, force: true });
  for (const path of MANUAL) cpSync(path, join(root, path), { recursive: true });
  removeDeadLinks(root);
  const sections = sectionsOfPages();
  for (const page of ["README.md", ...sections.keys()]) {
    // typedoc checks an anchor only if the link names the page. Unlike GitHub, it merges an anchor's first run of dashes.
    const text = readFileSync(join(root, page), "utf8").replace(
      /\]\(([^\s:#)]*)(#[^)]+)\)/g,
      (_, path, anchor) => `](${path || basename(page)}${anchor.replace(/--+/, "-")})`,
    );
    const title = /^# (.+)/m.exec(text)?.[1].replaceAll("`", "");
    const matter = `title: ${JSON.stringify(title)}\ncategory: ${JSON.stringify(sections.get(page))}`;
    writeFileSync(join(root, page), sections.has(page) ? `---\n${matter}\n---\n${text}` : text);
  }
  return {
    pages: [...sections.keys()].map((page) => join(root, page)),
    sections: [...new Set(sections.values())],
  };
}
