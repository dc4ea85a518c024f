import { expect } from "chai";
import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync } from "node:fs";
import { symlinkSync, truncateSync, utimesSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import type { Script } from "node:vm";
import { skipWithoutChown, temporaryDirectory } from "@raftkv/kit";

const { CodeCache } = createRequire(import.meta.url)("../../bin/code-cache.cjs") as {
  CodeCache: new (
    env: NodeJS.ProcessEnv,
    key: string,
  ) => { compile(source: Buffer, filename: string): Script; save(): void };
};

describe("the cache of compiled code", () => {
  let home: string;
  const directory = (): string => join(home, ".cache", "raftkv");
  const file = (): string => join(directory(), readdirSync(directory())[0] ?? "");
  beforeEach(() => void (home = temporaryDirectory({ disk: true })));
  afterEach(() => rmSync(home, { recursive: true }));

  /** Compiles and runs `source` as a new process would. */
  function run(source: string, env: NodeJS.ProcessEnv = {}): { result: unknown; isCached: boolean } {
    const cache = new CodeCache({ HOME: home, ...env }, "test");
    const script = cache.compile(Buffer.from(source), "chunk.cjs");
    const result: unknown = script.runInThisContext();
    cache.save();
    return { result, isCached: script.cachedDataRejected === false };
  }

  it("is used from the second run on, until the source changes, even to one of the same length", () => {
    expect(["1 + 1", "1 + 1", "1 + 2", "1 + 2"].map((source) => run(source))).to.deep.equal([
      { result: 2, isCached: false },
      { result: 2, isCached: true },
      { result: 3, isCached: false },
      { result: 3, isCached: true },
    ]);
    expect(readdirSync(directory())).to.have.length(1);
  });

  const spoilers: Record<string, () => void> = {
    "the file is cut short": () => truncateSync(file(), 2),
    "others can write to the file": () => chmodSync(file(), 0o602),
    "the group can write to the directory": () => chmodSync(directory(), 0o770),
    "the directory is shared like /tmp": () => chmodSync(directory(), 0o1777),
    "others can write to a parent": () => chmodSync(home, 0o777),
    "the directory is a link": () => {
      renameSync(directory(), join(home, "elsewhere"));
      symlinkSync(join(home, "elsewhere"), directory());
    },
    "another user owns the file": () => chownSync(file(), 1, 1),
    "another user owns a parent": () => chownSync(home, 1, 1),
  };
  for (const [condition, spoil] of Object.entries(spoilers)) {
    it(`is not loaded when ${condition}`, function () {
      if (condition.startsWith("another user")) skipWithoutChown(this, 1);
      run("7");
      expect(run("7").isCached).to.equal(true);
      spoil();
      expect(run("7")).to.deep.equal({ result: 7, isCached: false });
    });
  }

  it("is not created where others can write, without a home, or with NODE_DISABLE_COMPILE_CACHE", () => {
    run("7", { NODE_DISABLE_COMPILE_CACHE: "1" });
    run("7", { HOME: join(home, "missing") });
    chmodSync(home, 0o777);
    run("7");
    expect(readdirSync(home)).to.deep.equal([]);
  });

  it("deletes its files after 30 days", () => {
    mkdirSync(directory(), { recursive: true, mode: 0o700 });
    const paths = [29, 31].map((days) => {
      const path = join(directory(), `${days}.chunk.v8`);
      const seconds = Date.now() / 1000 - days * 86_400;
      writeFileSync(path, "");
      utimesSync(path, seconds, seconds);
      return path;
    });
    run("7");
    expect(paths.map((path) => existsSync(path))).to.deep.equal([true, false]);
  });
});
