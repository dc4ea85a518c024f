// `prepack` of the root. A tarball made of the checkout as it stands would install, and then fail at its first import.
console.error("error: raftkv is not packed this way. In a clone, `npm run pack -- DIR` writes its tarball.");
process.exitCode = 2;
