import { join } from "node:path";
import { skipFor } from "../../tests/kit/dist/index.js";
import { LOADERS, tryLoader } from "./loaders.mjs";
import { layOut } from "./pack.mjs";
import { Skipped, inTemporaryFolder, newProject, step } from "./steps.mjs";

describe("a project that has installed the tarball", () => {
  it("puts and gets a key in Jest, with the manual's recipe for CommonJS", function () {
    return inTemporaryFolder(async (folder) => {
      layOut(".", join(folder, "package"));
      const name = await step(["npm", "pack", "--silent", "./package"], { cwd: folder });
      try {
        await tryLoader(newProject(join(folder, "project")), join(folder, name.trim()), LOADERS.jest);
      } catch (error) {
        if (!(error instanceof Skipped)) throw error;
        skipFor(this, "the npm registry cannot be reached");
      }
    });
  });
});
