import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { skipWithout, temporaryDirectory } from "@raftkv/kit";
import { expect } from "chai";
import { statusOf } from "./asking.js";
import { TODAY } from "./build.js";
import { RELEASES, carried } from "./releases.js";
import { runTool } from "./run-tool.js";
import { LAST_KEY, REPLAY_ARCHIVE } from "./stored/replay.js";
import type { Replayed } from "./stored/replay.js";
import { prepareSingleNode, serving } from "./stored/single-node.js";

describe("a log that today's rules would judge differently", function () {
  let folder = "";

  beforeEach(function () {
    folder = temporaryDirectory();
    skipWithout(this, "tar", "gzip");
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  for (const release of RELEASES.filter(({ logFormat }) => [5, 10, 11, 12, 13].includes(logFormat)))
    it(`replays by the rules of ${release.version} (F1, F19)`, async () => {
      await runTool("tar", ["-xzf", carried(release, REPLAY_ARCHIVE)], folder);
      const expected = JSON.parse(readFileSync(join(folder, "expected.json"), "utf8")) as Replayed;
      expect(expected.finished).to.not.have.length(0);
      expect(expected.refused).to.not.have.length(0);

      const nodes = await prepareSingleNode(folder, { init: false });
      try {
        const endpoint = await serving(nodes, TODAY);
        const client = await nodes.connect();
        const { entries } = await client.getRange({ prefix: LAST_KEY });
        expect(entries[0]?.modRevision).to.equal(expected.revision);
        const { hash } = await statusOf(endpoint, `?hash=true&revision=${expected.revision}`);
        expect(hash).to.equal(expected.hash);
      } finally {
        await nodes.close();
      }
    });
});
