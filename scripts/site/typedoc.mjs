// The site's options. typedoc loads this file in the root of the checkout.
import { createRequire } from "node:module";
import { dirname, join, posix, resolve } from "node:path";
import { STATE } from "../checkout/lock.mjs";
import { manifestOf, packageFolders } from "../install.mjs";
import { copyManual } from "./manual.mjs";

// typedoc is not among the checkout's packages, so it is found from its own command.
const { OptionDefaults, ReflectionKind, makeRecursiveVisitor } = createRequire(process.argv[1])("typedoc");

const COPY = resolve(STATE, "site-manual");
const { pages, sections } = copyManual(COPY);
/** The name by which users import each file of declarations. */
const MODULES = new Map(
  Object.entries(manifestOf(".").exports)
    .filter(([, { types }]) => types !== undefined)
    .map(([path, { types }]) => [resolve(types), posix.join("raftkv", path)]),
);

function nameModulesAndFolders(app) {
  app.converter.on("resolveBegin", ({ project }) => {
    const pathOf = (reflection) => project.files.getReflectionPath(reflection);
    for (const module of project.children) module.name = MODULES.get(pathOf(module));
    // A link to a folder leads to its first page.
    for (const page of project.documents.toReversed())
      project.files.registerReflectionPath(dirname(pathOf(page)), page);
  });
}

/** typedoc reports a type that is not exported only if it is of the root package, and ours are of the inner ones. */
function checkInnerPackages(app) {
  const adopt = makeRecursiveVisitor({
    reference(type) {
      if (type.package?.startsWith("@raftkv/")) type.package = "raftkv";
    },
  });
  app.converter.on("resolveEnd", ({ project }) => {
    for (const { type, default: fallback, implementedTypes = [] } of Object.values(project.reflections))
      for (const named of [type, fallback, ...implementedTypes]) named?.visit(adopt);
  });
}

/**
 * typedoc's own check would also demand a comment on each field of an inline type, such as every cell of `ERRORS`, and
 * on the numeric settings, which a node's options inherit from a table.
 */
function checkProperties(app) {
  app.on("validateProject", (project) => {
    for (const field of project.getReflectionsByKind(ReflectionKind.Property))
      if (
        field.parent.kindOf(ReflectionKind.ClassOrInterface) &&
        !field.flags.isExternal &&
        !field.flags.isInherited &&
        !field.hasComment()
      )
        app.logger.validationWarning(
          `${field.getFriendlyFullName()} (Property) does not have any documentation`,
        );
  });
}

/** A word in a page's headings counts as much as one in its title. */
function searchHeadings(app) {
  app.renderer.on("prepareIndex", ({ searchResults, searchFields, searchFieldWeights }) => {
    searchFieldWeights.headings = searchFieldWeights.name;
    for (const [index, { content = [] }] of searchResults.entries()) {
      const text = content.map((part) => part.text).join("");
      searchFields[index].headings = text.match(/^##+ .+/gm)?.join(" ");
    }
  });
}

/** typedoc would drop code from a heading's anchor, and link to the front page by its folder, which needs a server. */
function fixLinks(parser) {
  parser.core.ruler.push("plain-headings", ({ tokens }) => {
    const headings = tokens.filter((_, index) => tokens[index - 1]?.type === "heading_open");
    for (const token of headings.flatMap(({ children }) => children))
      if (token.type === "code_inline") token.type = "text";
  });
  const { normalizeLink } = parser;
  parser.normalizeLink = (url) => normalizeLink(url.replace(/^[./]+\/(?=#|$)/, "$&index.html"));
}

export default {
  out: resolve("site"),
  logLevel: "Warn",
  plugin: [nameModulesAndFolders, checkInnerPackages, checkProperties, searchHeadings],
  markdownItLoader: fixLinks,
  readme: join(COPY, "README.md"),
  projectDocuments: pages,
  entryPoints: [...MODULES.keys()],
  tsconfig: "tsconfig.json",
  includeVersion: true,
  headings: { readme: false },
  disableSources: true,
  excludeInternal: true,
  excludeProtected: true,
  highlightLanguages: ["console", "ini", "js", "json", "sh", "ts", "yaml"],

  defaultCategory: "API",
  categoryOrder: sections.toSpliced(sections.indexOf("Reference"), 0, "API"),
  sortEntryPoints: false,
  navigation: { includeCategories: true },
  searchInDocuments: true,
  searchInComments: true,
  searchGroupBoosts: { Classes: 2, Functions: 2, Documents: 3 },
  searchCategoryBoosts: { Internals: 0.3, Decisions: 0.3 },

  treatWarningsAsErrors: true,
  validation: { notDocumented: true },
  requiredToBeDocumented: OptionDefaults.requiredToBeDocumented.filter((kind) => kind !== "Property"),
  // The default is only the root package, which declares nothing itself.
  packagesRequiringDocumentation: packageFolders().map((folder) => manifestOf(folder).name),
};
