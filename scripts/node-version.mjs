// This file is imported first, so that an old Node.js gets a clear message instead of a syntax error.
const [major, minor] = process.versions.node.split(".").map(Number);
const supported = (major === 20 && minor >= 19) || (major === 22 && minor >= 12) || major >= 23;
if (!supported) {
  throw new Error("raftkv needs Node.js 20.19, 22.12 or newer; this is " + process.versions.node);
}
