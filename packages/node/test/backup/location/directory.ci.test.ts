import { existsSync, mkdirSync, readdirSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import fs from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { join, relative } from "node:path";
import { closeWithTest, codeOf, failure, temporaryDirectory } from "@raftkv/kit";
import { expect } from "chai";
import { namesIn } from "../../../dist/backup/location/location.js";
import { DirectoryLocation } from "../../../dist/backup/location/directory.js";
import { codesOfEveryCall, everyCall, itIsALocation } from "./contract.js";

const BYTES = Buffer.from("x");

/** Replaces a function of the file system module until the test ends. */
function replace<Name extends "open" | "mkdir" | "rename">(name: Name, standIn: (typeof fs)[Name]): void {
  const real = fs[name];
  const use = (one: (typeof fs)[Name]): void => {
    fs[name] = one;
    syncBuiltinESMExports();
  };
  use(standIn);
  closeWithTest({ close: () => use(real) });
}

describe("DirectoryLocation", () => {
  const { mkdir, open } = fs;
  let root = "";
  let location: DirectoryLocation;
  beforeEach(() => {
    root = temporaryDirectory();
    location = new DirectoryLocation(root);
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));

  itIsALocation(() => location);

  it("reports BACKUP_MISSING, and creates nothing, if its directory is missing or is a file (B10)", async () => {
    rmSync(root, { recursive: true });
    expect(await codesOfEveryCall(location)).to.deep.equal(everyCall("BACKUP_MISSING"));
    expect(existsSync(root)).to.equal(false);
    writeFileSync(root, "");
    expect(await codesOfEveryCall(location)).to.deep.equal(everyCall("BACKUP_MISSING"));
  });

  it("does not recreate its directory if that vanishes during a put", async () => {
    replace("mkdir", async (...args: Parameters<typeof mkdir>) => {
      await mkdir(...args);
      rmSync(root, { recursive: true });
      return undefined;
    });
    expect(await codeOf(location.put("a/log/1", BYTES))).to.equal("BACKUP_MISSING");
    expect(existsSync(root)).to.equal(false);
  });

  it("syncs new folders, then the temporary file, and then its folder after the rename (B1)", async () => {
    // Each item has the synced path, and whether the object existed under its final name at that moment.
    const syncs: string[] = [];
    replace("open", async (path, flags) => {
      const file = await open(path, flags);
      const name = relative(root, String(path)).replace(/\.raftkv-.*/, "temporary");
      file.sync = () => Promise.resolve(void syncs.push(`/${name} ${existsSync(join(root, "a/log/1"))}`));
      return file;
    });
    await location.put("a/log/1", BYTES);
    await location.remove(["a/log/1"]);
    expect(syncs).to.deep.equal([
      "/ false",
      "/a false",
      "/a/log/temporary false",
      "/a/log true",
      "/a/log false",
    ]);
  });

  for (const [errno, isTolerated] of [
    ["EINVAL", true],
    ["ENOTSUP", true],
    ["EIO", false],
  ] as const) {
    it(`${isTolerated ? "goes on" : "fails"} if the sync of a folder gives ${errno} (B1)`, async () => {
      replace("open", async (path, flags) => {
        const file = await open(path, flags);
        if (flags === "r") file.sync = () => Promise.reject(Object.assign(new Error(errno), { code: errno }));
        return file;
      });
      for (const call of [() => location.put("a/log/1", BYTES), () => location.remove(["a/log/1"])]) {
        mkdirSync(join(root, "a/log"), { recursive: true });
        if (isTolerated) await call();
        else expect(await codeOf(call())).to.equal("BACKUP_UNAVAILABLE");
      }
    });
  }

  for (const [errno, code, remedy] of [
    ["ENOSPC", "BACKUP_FULL", "make room"],
    ["EDQUOT", "BACKUP_FULL", "make room"],
    ["EACCES", "BACKUP_DENIED", "read and write"],
    ["EROFS", "BACKUP_DENIED", "ReadWritePaths"],
    ["ESTALE", "BACKUP_UNAVAILABLE", "mount"],
  ] as const)
    it(`reports ${errno} as ${code}, and leaves no file behind`, async () => {
      replace("rename", () => Promise.reject(Object.assign(new Error(errno), { code: errno })));
      const error = await failure(location.put("a/log/1", BYTES));
      expect(error).to.include({ code });
      expect(error.message).to.include(root).and.include(remedy).and.include(errno);
      expect(readdirSync(join(root, "a/log"))).to.deep.equal([]);
    });

  it("hides temporary files, and removes only those that a writer left long ago", async () => {
    const folder = join(root, "a/log");
    const [stale, fresh, foreign] = [`.raftkv-${"0".repeat(16)}`, `.raftkv-${"1".repeat(16)}`, ".keep"];
    mkdirSync(folder, { recursive: true });
    for (const name of [stale, fresh, foreign]) writeFileSync(join(folder, name), "");
    for (const name of [stale, foreign]) utimesSync(join(folder, name), 1, 1);
    expect(await namesIn(location, "a/log")).to.deep.equal([]);
    await location.put("a/log/1", BYTES);
    expect(readdirSync(folder)).to.have.members([fresh, foreign, "1"]);
  });

  it("lets the umask decide who may read", async () => {
    const before = process.umask(0o002);
    await location.put("a/1", BYTES).finally(() => process.umask(before));
    expect(["a", "a/1"].map((name) => statSync(join(root, name)).mode & 0o777)).to.deep.equal([0o775, 0o664]);
  });
});
