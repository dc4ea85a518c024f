// With `--require` in NODE_OPTIONS, this file sends raftkv's own code down its paths for macOS while it runs on Linux.
// The kernel, `ps` and the native libraries remain those of Linux.
"use strict";
const fs = require("node:fs");
const { syncBuiltinESMExports } = require("node:module");

const LINUX_ONLY = /^\/(?:proc|sys)(?:\/|$)/;
const LOOKS = ["access", "exists", "lstat", "open", "readFile", "readdir", "readlink", "stat", "statfs"];
const { platform } = process;
const dlopen = process.dlopen.bind(process);

/** Libraries and Node.js itself get the true answer, because they choose native code by it. */
function platformForCaller() {
  const { stackTraceLimit } = Error;
  const prepareStackTrace = Reflect.get(Error, "prepareStackTrace");
  Object.assign(Error, { prepareStackTrace: (_, frames) => frames[1]?.getFileName(), stackTraceLimit: 2 });
  const caller = new Error().stack ?? "";
  Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  return /^node:|\/node_modules\//.test(caller) ? platform : "darwin";
}

Object.defineProperty(process, "platform", { get: platformForCaller });
// Our own code chooses the build of the file lock.
process.dlopen = (module, file, ...flags) =>
  dlopen(module, file.replace("/prebuilds/darwin-", `/prebuilds/${platform}-`), ...flags);

const hidden = (path) => (typeof path === "string" && LINUX_ONLY.test(path) ? `/dev/absent${path}` : path);
for (const owner of [fs, fs.promises]) {
  for (const name of LOOKS.flatMap((look) => [look, `${look}Sync`]).filter((look) => look in owner)) {
    owner[name] = new Proxy(owner[name], {
      apply: (look, self, [path, ...rest]) => look.call(self, hidden(path), ...rest),
    });
  }
}
syncBuiltinESMExports();
