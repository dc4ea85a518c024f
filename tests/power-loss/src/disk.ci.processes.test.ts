// Each test runs a small Node.js program with the shim preloaded, a C library that journals every change to the disk's
// directory. `disk.cut(null)` then plays a power cut that loses all that was not synced, and `disk.cut(random)` one
// that loses a random part. In the programs, `sync(".")` syncs the directory, and `die()` ends without any cleanup.

import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { Random, skipFor, temporaryDirectory } from "@raftkv/kit";
import { compileShim } from "./compile.js";
import { PowerLossDisk, PowerLossError } from "./disk.js";

/** Helpers that are prepended to every test program below. */
const PRELUDE = `
const fs = require("node:fs");
const path = require("node:path");
const dir = process.env.POWER_LOSS_DIR;
const at = (name) => path.join(dir, name);
const sync = (name) => { const fd = fs.openSync(at(name), "r"); fs.fsyncSync(fd); fs.closeSync(fd); };
const put = (name, bytes, offset = 0) => {
  const fd = fs.openSync(at(name), fs.existsSync(at(name)) ? "r+" : "w");
  fs.writeSync(fd, bytes, 0, bytes.length, offset);
  fs.closeSync(fd);
};
const write = (name, bytes, offset) => put(name, Buffer.from(bytes), offset);
const die = () => process.kill(process.pid, "SIGKILL");
`;

/** The number of files or directories that a single random cut is sampled on. */
const TIMES = 40;
const SEED = 1;
/** The shim ends a process with this status when it meets a change that it cannot journal. */
const CANNOT_TRACK = 99;

describe("PowerLossDisk", () => {
  let root: string;
  let shim: string;
  let disks = 0;
  let disk: PowerLossDisk;

  before(function () {
    root = temporaryDirectory({ disk: true });
    shim = join(root, "shim.so");
    skipFor(this, compileShim(shim));
  });
  beforeEach(() => {
    disks += 1;
    disk = new PowerLossDisk(join(root, String(disks)), shim);
  });
  after(() => rmSync(root, { recursive: true, force: true }));

  /** Runs a program on the disk. Most programs end by killing themselves with SIGKILL. */
  function run(program: string): { status: number | null; stderr: string } {
    // Removed files that end in ".wal" are kept in `disk.aside`.
    const env = { ...process.env, ...disk.env(".wal") };
    const { signal, status, stderr } = spawnSync(process.execPath, ["-e", PRELUDE + program], {
      env,
      encoding: "utf8",
    });
    if (signal === null && status !== 0 && status !== CANNOT_TRACK)
      throw new Error(`the program failed: ${stderr}`);
    return { status, stderr };
  }

  const read = (name: string): string => readFileSync(join(disk.directory, name), "utf8");
  const names = (folder = ""): string[] => readdirSync(join(disk.directory, folder)).sort();

  describe("bytes", () => {
    it("what was written and not synced is lost; what was synced before stays", () => {
      run(`write("f", "synced"); sync("f"); sync("."); write("f", "LOST and longer"); die()`);
      expect(read("f")).to.equal("LOST and longer");
      disk.cut(null);
      expect(read("f")).to.equal("synced");
    });

    it("a sync covers what was written before it, through any descriptor, and no other file", () => {
      run(
        `write("f", "aaaa"); write("g", "gggg"); sync("."); write("f", "bb", 1); sync("f"); write("f", "c", 3); die()`,
      );
      disk.cut(null);
      expect([read("f"), read("g")]).to.deep.equal(["abba", ""]);
    });

    it("an O_DSYNC write is durable when it returns, but a later plain write is not", () => {
      run(`
        write("f", "0123456789"); sync("f"); sync(".");
        const syncing = fs.openSync(at("f"), fs.constants.O_RDWR | fs.constants.O_DSYNC);
        fs.writevSync(syncing, [Buffer.from("x"), Buffer.from("y")], 3);
        write("f", "LOST", 6);
        die()`);
      expect(read("f")).to.equal("012xy5LOST");
      disk.cut(null);
      expect(read("f")).to.equal("012xy56789");
    });

    it("an O_DSYNC write after an unsynced write is refused, since it syncs only its own bytes", () => {
      const { status, stderr } = run(`
        write("f", "0123456789");
        fs.writeSync(fs.openSync(at("f"), fs.constants.O_RDWR | fs.constants.O_DSYNC), "x", 0)`);
      expect(status).to.equal(CANNOT_TRACK);
      expect(stderr).to.contain("a synchronous write behind one that was not synced");
    });

    it("positioned, gathered and appended writes are undone, also through a write-only descriptor", () => {
      run(`
        write("f", "0123456789"); sync("f"); sync(".");
        const writing = fs.openSync(at("f"), fs.constants.O_WRONLY);
        fs.writevSync(writing, [Buffer.from("x"), Buffer.from("y")], 3);
        fs.writevSync(writing, [Buffer.from("z"), Buffer.from("z")]);
        fs.writeSync(writing, "!", 9);
        fs.appendFileSync(at("f"), "tail");
        if (fs.readFileSync(at("f"), "utf8") !== "zz2xy5678!tail") process.exit(1);
        die()`);
      disk.cut(null);
      expect(read("f")).to.equal("0123456789");
    });

    it("a truncation that was not synced is undone, and so is emptying a file by opening it", () => {
      run(`
        write("f", "0123456789"); sync("f"); write("g", "contents"); sync("g"); sync(".");
        fs.truncateSync(at("f"), 3); fs.truncateSync(at("f"), 6);
        fs.writeFileSync(at("g"), "new");
        die()`);
      disk.cut(null);
      expect([read("f"), read("g")]).to.deep.equal(["0123456789", "contents"]);
    });

    it("what is written while a sync runs is not taken for synced", () => {
      run(`
        write("f", "0".repeat(4096)); sync("."); sync("f");
        const fd = fs.openSync(at("f"), "r+");
        let left = 400;
        let synced = 0;
        const turn = () => {
          if (left-- === 0) { fs.writeFileSync(1, String(synced)); die(); return; }
          const value = 400 - left;
          const bytes = Buffer.alloc(4096, String(value % 10));
          bytes.write(String(value));
          fs.writeSync(fd, bytes, 0, 4096, 0);
          fs.fdatasync(fd, () => { synced = value; turn(); });
          // This write has the same length, and races with the sync.
          fs.writeSync(fd, Buffer.alloc(4096, "x"), 0, 4096, 0);
        };
        turn();`);
      // The file must hold exactly one of the loop's writes, not the initial contents or a mix of two writes.
      disk.cut(null);
      expect(read("f")).to.match(/^(?:\d{1,3}(\d)\1*|x*)$/);
    });

    it("a write to a file that is removed but still open is undone too", () => {
      run(`
        write("f", "synced"); sync("f"); sync(".");
        const fd = fs.openSync(at("f"), "r+");
        fs.unlinkSync(at("f"));
        fs.writeSync(fd, "LOST!!", 0);
        die()`);
      disk.cut(null);
      expect(read("f")).to.equal("synced");
    });
  });

  describe("names", () => {
    it("a new file is gone, however well its bytes were synced, until its directory is synced", () => {
      run(`write("kept", "1"); sync("kept"); sync("."); write("f", "1"); sync("f"); die()`);
      disk.cut(null);
      expect(names()).to.deep.equal(["kept"]);
    });

    it("a name can be durable before the bytes are", () => {
      run(`write("f", "bytes"); sync("."); die()`);
      disk.cut(null);
      expect(read("f")).to.equal("");
    });

    it("a rename that was not synced comes back, and so does what it replaced", () => {
      run(`
        write("f", "old"); sync("f"); sync(".");
        write("f.tmp", "new"); sync("f.tmp"); sync("."); fs.renameSync(at("f.tmp"), at("f"));
        die()`);
      expect(read("f")).to.equal("new");
      disk.cut(null);
      expect(names()).to.deep.equal(["f", "f.tmp"]);
      expect([read("f"), read("f.tmp")]).to.deep.equal(["old", "new"]);
    });

    it("a rename that was synced stays", () => {
      run(
        `write("f", "old"); write("g", "new"); sync("g"); fs.renameSync(at("g"), at("f")); sync("."); die()`,
      );
      disk.cut(null);
      expect(names()).to.deep.equal(["f"]);
      expect(read("f")).to.equal("new");
    });

    it("a removal that was not synced comes back with the synced bytes; one that was synced does not", () => {
      run(`
        write("f", "f"); sync("f"); write("g", "g"); sync("g"); sync(".");
        fs.unlinkSync(at("g")); sync("."); fs.unlinkSync(at("f"));
        die()`);
      disk.cut(null);
      expect(names()).to.deep.equal(["f"]);
      expect(read("f")).to.equal("f");
    });

    it("a synced hard link keeps its file's bytes, and an unsynced link or unlink is undone", () => {
      run(`
        write("f.tmp", "bytes"); sync("f.tmp"); fs.linkSync(at("f.tmp"), at("f")); sync(".");
        fs.unlinkSync(at("f.tmp")); fs.linkSync(at("f"), at("g"));
        die()`);
      disk.cut(null);
      expect(names()).to.deep.equal(["f", "f.tmp"]);
      expect(read("f")).to.equal("bytes");
    });

    it("a new directory is gone with all that was synced in it, until the one above is synced", () => {
      run(`
        fs.mkdirSync(at("a/b"), { recursive: true }); sync(".");
        write("a/b/f", "1"); sync("a/b/f"); sync("a/b");
        fs.mkdirSync(at("a/c")); sync("a");
        fs.mkdirSync(at("a/c/d")); write("a/c/d/f", "1"); sync("a/c/d/f"); sync("a/c/d");
        die()`);
      disk.cut(null);
      expect(names("a")).to.deep.equal(["b", "c"]);
      expect([names("a/b"), names("a/c")]).to.deep.equal([["f"], []]);
    });

    it("a removed tree comes back; one whose removal was synced does not", () => {
      run(`
        for (const tree of ["s", "t"]) {
          fs.mkdirSync(at(tree + "/in"), { recursive: true });
          write(tree + "/in/f", "bytes"); sync(tree + "/in/f"); sync(tree + "/in"); sync(tree);
        }
        sync(".");
        fs.rmSync(at("s"), { recursive: true }); sync(".");
        fs.rmSync(at("t"), { recursive: true });
        die()`);
      expect(names()).to.deep.equal([]);
      disk.cut(null);
      expect(names()).to.deep.equal(["t"]);
      expect(read("t/in/f")).to.equal("bytes");
    });

    it("a name that was reused many times without a sync gets its first file back", () => {
      run(`
        write("f", "first"); sync("f"); sync(".");
        for (let i = 0; i < 5; i += 1) {
          fs.unlinkSync(at("f")); write("f", "again" + i); sync("f");
          fs.mkdirSync(at("d")); fs.renameSync(at("f"), at("g")); fs.rmdirSync(at("d")); fs.renameSync(at("g"), at("f"));
        }
        die()`);
      disk.cut(null);
      expect(names()).to.deep.equal(["f"]);
      expect(read("f")).to.equal("first");
    });

    it("directory operations survive as a prefix, in order; each directory has its own", () => {
      run(`
        for (let i = 0; i < ${TIMES}; i += 1) fs.mkdirSync(at("d" + i));
        sync(".");
        for (let i = 0; i < ${TIMES}; i += 1) {
          for (const name of "abcdef") write("d" + i + "/" + name, "");
          fs.renameSync(at("d" + i + "/a"), at("d" + i + "/z"));
          fs.unlinkSync(at("d" + i + "/b"));
        }
        die()`);
      disk.cut(new Random(SEED));
      const found = new Set(Array.from({ length: TIMES }, (_, i) => names(`d${i}`).join("")));
      const prefixes = ["", "a", "ab", "abc", "abcd", "abcde", "abcdef", "bcdefz", "cdefz"];
      expect([...found].filter((one) => !prefixes.includes(one))).to.deep.equal([]);
      expect(found.size, `of ${TIMES} directories`).to.be.greaterThan(5);
    });
  });

  describe("at random", () => {
    it("any sectors or pages that were not synced survive; the synced ones all do", () => {
      run(`
        for (let i = 0; i < ${TIMES}; i += 1) { write("f" + i, "a".repeat(8192)); sync("f" + i); }
        sync(".");
        for (let i = 0; i < ${TIMES}; i += 1) {
          write("f" + i, "b".repeat(4096), 4096);
          write("f" + i, "c".repeat(4096), 8192);
        }
        die()`);
      disk.cut(new Random(SEED));
      // A pattern has one letter for each 512-byte sector after the first 4,096 bytes, which were not overwritten.
      const patterns = new Set<string>();
      for (let i = 0; i < TIMES; i += 1) {
        const bytes = read(`f${i}`);
        expect(bytes.slice(0, 4096), `f${i}`).to.equal("a".repeat(4096));
        const sectors = bytes.slice(4096).match(/[^]{1,512}/g) ?? [];
        for (const sector of sectors) expect(sector, `f${i}`).to.match(/^(?:a+|b+|c+|\0+)$/);
        patterns.add(sectors.map((sector) => sector[0]).join(""));
      }
      expect([...patterns], "nothing survives").to.include("aaaaaaaa");
      expect([...patterns], "all survives").to.include("bbbbbbbbcccccccc");
      expect(patterns.size, `of ${TIMES} files`).to.be.greaterThan(9);
    });

    it("a file's growth survives only with the names created before it, unless `ordered` is false", () => {
      const program = `
        write("log", "start"); sync("log"); sync(".");
        write("table", "bytes"); sync("table"); write("log", "start, and the table is there");
        die()`;
      const outcomesOfCuts = ({ ordered }: { ordered: boolean }): string[] =>
        Array.from({ length: 12 }, (_, at) => {
          const seed = at + 1;
          disk = new PowerLossDisk(join(root, `ordered-${ordered}-${seed}`), shim);
          run(program);
          disk.cut(new Random(seed), { ordered });
          const table = names().includes("table") ? "table" : "no table";
          return read("log").length > "start".length ? `${table}, grew` : `${table}, did not grow`;
        });
      expect(outcomesOfCuts({ ordered: true }))
        .to.include("table, grew")
        .and.not.include("no table, grew");
      expect(outcomesOfCuts({ ordered: false })).to.include("no table, grew");
    });

    it("the same seed gives the same loss", () => {
      const program = `
        write("f", "a".repeat(9000)); sync("."); write("f", "b".repeat(9000), 500); write("g", "1"); write("h", "2"); die()`;
      const outcomes = [1, 2].map((time) => {
        disk = new PowerLossDisk(join(root, `again-${time}`), shim);
        run(program);
        disk.cut(new Random(7));
        return { names: names(), bytes: read("f") };
      });
      expect(outcomes[0]).to.deep.equal(outcomes[1]);
    });
  });

  describe("over several processes", () => {
    it("the unsynced changes of all of them are lost", () => {
      run(`write("f", "synced"); sync("f"); sync("."); write("f", "LOST 1"); write("g", ""); die()`);
      run(`write("f", "LOST 2"); write("h", ""); die()`);
      disk.cut(null);
      expect(names()).to.deep.equal(["f"]);
      expect(read("f")).to.equal("synced");
    });

    it("a sync by the next makes durable what the one before wrote", () => {
      run(`write("f", "bytes"); die()`);
      run(`sync("f"); sync("."); die()`);
      disk.cut(null);
      expect(read("f")).to.equal("bytes");
    });

    it("what survived a cut is durable for the next one", () => {
      run(`write("f", "1"); sync("f"); sync("."); write("f", "2"); die()`);
      disk.cut(null);
      run(`write("f", "3"); die()`);
      disk.cut(null);
      expect(read("f")).to.equal("1");
    });

    it("a journal record that a kill left incomplete is skipped", () => {
      run(`write("f", "synced"); sync("f"); sync("."); write("f", "LOST 1"); die()`);
      const folder = join(`${disk.directory}.power-loss`, "data");
      const journal = join(folder, readdirSync(folder)[0] ?? "");
      writeFileSync(journal, Buffer.concat([readFileSync(journal), Buffer.alloc(17, 1)]));
      run(`write("f", "LOST 2"); die()`);
      disk.cut(null);
      expect(read("f")).to.equal("synced");
    });
  });

  it("removed files are put aside under their names when asked for", () => {
    run(
      `write("1.wal", "one"); write("f", "x"); fs.unlinkSync(at("1.wal")); fs.unlinkSync(at("f")); sync("."); die()`,
    );
    disk.cut(null);
    expect(readdirSync(disk.aside)).to.deep.equal(["1.wal"]);
    expect(readFileSync(join(disk.aside, "1.wal"), "utf8")).to.equal("one");
  });

  it("a write through a stream of the C library is undone too", () => {
    // C++ streams are built on C streams, so Node's report writer exercises them.
    run(
      `write("f", ""); sync("."); process.report.directory = dir; process.report.writeReport("report"); sync("."); die()`,
    );
    expect(read("report").length).to.be.greaterThan(100);
    disk.cut(null);
    expect(read("report")).to.equal("");
  });

  describe("a change that the shim cannot track ends the process with status 99", () => {
    for (const [what, program] of [
      ["writing synchronously", `fs.openSync(at("f"), "as")`],
      [
        "a rename from one directory to another",
        `fs.mkdirSync(at("d")); write("f", ""); fs.renameSync(at("f"), at("d/f"))`,
      ],
      ["a symbolic link", `fs.symlinkSync("f", at("link"))`],
      ["copying inside the kernel", `write("f", "x"); fs.copyFileSync(at("f"), at("g"))`],
      ["a temporary directory of the C library", `fs.mkdtempSync(at("temporary"))`],
    ] as const) {
      it(what, () => {
        const { status, stderr } = run(program);
        expect(stderr).to.match(/^power-loss shim: .* cannot be tracked/m);
        expect(status).to.equal(CANNOT_TRACK);
        expect(() => disk.cut(null)).to.throw(PowerLossError, "cannot be tracked");
      });
    }

    it("a cut without a process that loaded the shim is refused", () => {
      expect(() => disk.cut(null)).to.throw(PowerLossError, "no process has loaded the shim");
    });

    it("files outside of the directory are left alone", () => {
      const outside = join(root, "outside");
      mkdirSync(outside, { recursive: true });
      run(`fs.writeFileSync(${JSON.stringify(join(outside, "f"))}, "bytes"); write("f", "x"); die()`);
      disk.cut(null);
      expect(existsSync(join(outside, "f"))).to.equal(true);
    });
  });
});
