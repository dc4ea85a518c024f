import { join } from "node:path";
import { temporaryDirectory } from "@raftkv/kit";
import { patchedEnv } from "@raftkv/kit/harness/patches";
import { expect } from "chai";
import { CONTROLS } from "./all.js";

describe("a control finds its place in the source", () => {
  for (const { name, patches } of CONTROLS)
    it(name, () => {
      expect(patchedEnv(patches, join(temporaryDirectory(), "patches.json"))).to.have.property(
        "NODE_OPTIONS",
      );
    });
});
