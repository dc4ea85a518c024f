// Nothing runs this file. It names what an embedded node loads, for tools that ship only the files that they can trace,
// such as the standalone build of Next.js. Those follow imports, and paths that are joined from literals.
"use strict";
const path = require("node:path");

module.exports = [
  () => require("./raftkv.cjs"),
  () => require("../../launcher/dist/embed/embedded-node.js"),
  // The bundle finds its page and its libraries beside the unbundled modules.
  () => require("@raftkv/launcher/embed/child"),
  () => require("level"),
  path.join(__dirname, "../dist/bundle"),
  // The path of the file lock's native code is computed in a way that no tracer follows.
  path.join(path.dirname(require.resolve("fs-native-extensions")), "prebuilds"),
];
