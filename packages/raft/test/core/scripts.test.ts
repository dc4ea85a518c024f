// Each script is a transcript: commands for a simulated cluster, each followed by its expected output. A test replays
// the commands and compares the new transcript with the file.
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { expect } from "chai";
import { replay } from "./support/script.js";

/** The path is relative to the compiled test in dist-test/core. */
const FOLDER = new URL("../../test/core/scripts/", import.meta.url);
/** If set, each script is overwritten with the current output. Read the diff before you commit it. */
const REWRITE = process.env["RAFT_SCRIPTS_REWRITE"] === "1";

describe("interaction scripts (packages/raft/test/core/scripts)", () => {
  for (const name of readdirSync(FOLDER).filter((file) => file.endsWith(".txt"))) {
    it(name.replace(".txt", "").replaceAll("-", " "), () => {
      const path = new URL(name, FOLDER);
      const text = readFileSync(path, "utf8");
      const now = replay(text);
      if (REWRITE) writeFileSync(path, now);
      else expect(now, "run with RAFT_SCRIPTS_REWRITE=1 to see the difference in the file").to.equal(text);
    });
  }
});
