import { existsSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect } from "chai";
import { layOut, tarballProblems } from "./pack.mjs";
import { inTemporaryFolder, step } from "./steps.mjs";
import { codeFiles, importsOf, packageNameOf, partsIn } from "./parts.mjs";

describe("a tarball", () => {
  const exports = { ".": { types: "./dist/index.d.ts", default: "./dist/index.js" } };

  it("is looked into: what is missing and what is too much is named", () => {
    const files = ["LICENSE", "dist/index.js", "dist/index.d.ts", "dist/.tsbuildinfo", "src/index.ts"];
    expect(tarballProblems({ name: "@x/y", version: "1.0.0", exports }, files)).to.deep.equal([
      "x-y-1.0.0.tgz has no README.md",
      "x-y-1.0.0.tgz has dist/.tsbuildinfo",
      "x-y-1.0.0.tgz has src/index.ts",
    ]);
  });

  it("must have every entry point and the command", () => {
    const manifest = { name: "x", version: "1.0.0", exports, bin: { x: "bin/x.cjs" } };
    const files = ["README.md", "LICENSE", "dist/index.js", "packages/a/test/help.js"];
    expect(tarballProblems(manifest, files)).to.deep.equal([
      "x-1.0.0.tgz has no dist/index.d.ts",
      "x-1.0.0.tgz has no bin/x.cjs",
      "x-1.0.0.tgz has packages/a/test/help.js",
    ]);
  });
});

describe("the package raftkv, laid out", () => {
  it("finds every import within itself or among its dependencies, and its command runs", () =>
    inTemporaryFolder(async (folder) => {
      layOut(".", folder);
      const manifest = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
      expect(manifest).to.not.have.any.keys("scripts", "bundleDependencies");
      expect(existsSync(join(folder, "packages/console/dist/page.json")), "the console's page").to.equal(
        true,
      );
      expect(existsSync(join(folder, "contrib/prometheus/alerts.yaml")), "the alerts").to.equal(true);
      const libraries = Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies });
      const isFound = (file, specifier) =>
        specifier.startsWith(".")
          ? existsSync(join(file, "..", specifier))
          : specifier.startsWith("node:") || libraries.includes(packageNameOf(specifier));
      const lost = partsIn(folder)
        .flatMap(codeFiles)
        .flatMap((file) =>
          importsOf(readFileSync(file, "utf8"))
            .filter((specifier) => !isFound(file, specifier))
            .map((specifier) => `${file}: ${specifier}`),
        );
      expect(lost).to.deep.equal([]);
      const links = readFileSync(join(folder, "README.md"), "utf8").match(/(?<=\]\()[^:#)]+(?=[#)])/g);
      expect(links).to.include("docs/getting-started.md");
      expect(links.filter((path) => !existsSync(join(folder, path)))).to.deep.equal([]);

      // The root's node_modules has the libraries but none of our packages.
      symlinkSync(resolve("node_modules"), join(folder, "node_modules"));
      const printed = await step([process.execPath, manifest.bin.raftkv, "--version"], { cwd: folder });
      expect(printed.trim()).to.equal(manifest.version);
    }));

  it("names its own modules in the command's traces, and links to no map that it lacks", () =>
    inTemporaryFolder(async (folder) => {
      layOut(".", folder);
      symlinkSync(resolve("node_modules"), join(folder, "node_modules"));
      const program = `const write = process.stdout.write.bind(process.stdout);
        process.stdout.write = () => write(new Error().stack);
        process.argv = [process.execPath, "command", "--version"];
        require("./packages/cli/bin/raftkv.cjs");`;
      const stack = await step([process.execPath, "--eval", program], { cwd: folder });
      const [, file] = /(packages\/\w+\/dist\/[\w/-]+\.js):\d+/.exec(stack);
      expect(readFileSync(join(folder, file), "utf8")).not.to.include("sourceMappingURL");
    }));

  it("loads the client from one bundle, whose maps lead to the separate modules", () =>
    inTemporaryFolder(async (folder) => {
      layOut(".", folder);
      symlinkSync(resolve("node_modules"), join(folder, "node_modules"));
      for (const name of ["index.js", "adapters.js", "client.js"])
        rmSync(join(folder, "packages/client/dist", name));
      const program = `import { connect } from "raftkv"; import "raftkv/adapters"; import "raftkv/http";
        await connect({ endpoints: "127.0.0.1:1", tiemoutMs: 1 }).catch(({ stack }) => console.log(stack));`;
      const args = ["--enable-source-maps", "--input-type=module", "--eval", program];
      const stack = await step([process.execPath, ...args], { cwd: folder });
      expect(stack).to.match(/^RaftKvError: .*tiemoutMs[^]*packages\/client\/dist\/connect\.js:\d+/);
    }));

  it("runs a test's cluster from one bundle, which finds the console's page and the version", () =>
    inTemporaryFolder(async (folder) => {
      layOut(".", folder);
      symlinkSync(resolve("node_modules"), join(folder, "node_modules"));
      for (const name of ["node", "etcd", "store"]) rmSync(join(folder, "packages", name, "dist/index.js"));
      const program = `import { startNode } from "raftkv/node"; import * as testing from "raftkv/testing";
        const cluster = await testing.startTestCluster({ nodes: 1 });
        const get = (path) => fetch(\`http://\${cluster.endpoints[0]}\${path}\`, { headers: { accept: "text/html" } });
        const [page, { version }] = [await (await get("/")).text(), await (await get("/v1/status")).json()];
        console.log(startNode === testing.startNode, page.includes("page.js"), version);
        await cluster.close();`;
      const printed = await step([process.execPath, "--input-type=module", "--eval", program], {
        cwd: folder,
      });
      const { version } = JSON.parse(readFileSync("package.json", "utf8"));
      expect(printed.trim()).to.equal(`true true ${version}`);
    }));
});
