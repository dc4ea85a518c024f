import * as realFs from "node:fs";
import * as realPromises from "node:fs/promises";
import { promisify } from "node:util";
import { expect } from "chai";
import { temporaryDirectory } from "../../directory.js";
import { seed } from "../../seed.js";
import { outcomeOf, runAlone } from "../alone.js";
import * as promisesStandIn from "./fs-promises.js";
import * as standIn from "./fs.js";

const { O_CREAT, O_DSYNC, O_RDWR, O_TRUNC } = realFs.constants;

/** Returns the result or error code of each step, by the step's source text. */
async function script(fs: typeof realFs, promises: typeof realPromises, root: string): Promise<unknown[]> {
  const at = (name: string): string => `${root}/${name}`;
  const text = (name: string): string => fs.readFileSync(at(name), "latin1");
  const target = Buffer.alloc(8, ".");
  const writev = (position: number, ...pieces: string[]): Promise<number> =>
    new Promise((resolve, reject) => {
      const buffers = pieces.map((piece) => Buffer.from(piece));
      fs.writev(fd, buffers, position, (error, bytes) => (error === null ? resolve(bytes) : reject(error)));
    });
  let fd = 0;
  let file: realPromises.FileHandle;
  const steps = [
    // Directories
    () => promises.mkdir(at("d/e")),
    async () => (await promises.mkdir(at("d/e"), { recursive: true }))?.slice(root.length),
    () => fs.mkdirSync(at("d/e"), { recursive: true }),
    () => fs.mkdirSync(at("d")),
    () => fs.statSync(at("d")).isDirectory(),
    () => promises.readFile(at("d")),
    () => promises.readdir(at("none")),
    // Whole files
    () => promises.readFile(at("a")),
    () => promises.access(at("a")),
    () => promises.writeFile(at("a"), "a long text"),
    () => fs.writeFileSync(at("a"), "short"),
    () => fs.writeFileSync(at("a"), "other", { flag: "wx" }),
    () => promises.readFile(at("a"), "utf8"),
    () => promises.writeFile(at("none/a"), ""),
    () => fs.readdirSync(at("a")),
    () => fs.readlinkSync(at("a")),
    // Descriptors
    async () => void (fd = await promisify(fs.open)(at("b"), O_RDWR | O_CREAT | O_TRUNC, 0o640)),
    () => writev(3, "ab", "cd"),
    () => text("b"),
    () => promisify(fs.ftruncate)(fd, 4),
    () => promisify(fs.ftruncate)(fd, 6),
    async () => [(await promisify(fs.fstat)(fd)).size, text("b")],
    async () => [(await promisify(fs.read)(fd, target, 1, 7, 3)).bytesRead, target.toString()],
    () => fs.readSync(fd, target, 0, 8, 100),
    () => promisify(fs.fdatasync)(fd),
    () => promisify(fs.close)(fd),
    async () => void (fd = await promisify(fs.open)(at("b"), O_RDWR | O_DSYNC, 0o640)),
    async () => [await writev(0, "xy"), text("b")],
    // Names
    () => promises.link(at("b"), at("a")),
    () => promises.link(at("b"), at("c")),
    () => promises.unlink(at("b")),
    () => promises.unlink(at("b")),
    async () => [await writev(6, "z"), text("c"), fs.existsSync(at("b"))],
    () => fs.closeSync(fd),
    () => promises.rename(at("c"), at("a")),
    () => fs.renameSync(at("c"), at("a")),
    async () => [text("a"), (await promises.readdir(root)).sort()],
    // Handles
    async () => void (file = await promises.open(at("a"), "a+")),
    () => file.truncate(1),
    async () => (await file.write("23")).bytesWritten,
    async () => (await file.write(Buffer.from("3456"), 1, 2)).bytesWritten,
    async () => [(await file.read(target, 0, 8, 0)).bytesRead, target.toString(), (await file.stat()).size],
    () => file.close(),
    () => file.close(),
    () => file.sync(),
    // Removal
    () => fs.mkdirSync(at("empty")),
    () => fs.rmdirSync(at("empty")),
    () => fs.rmSync(at("none")),
    () => fs.rmSync(at("none"), { force: true }),
    () => promises.rm(at("d"), { recursive: true, force: true }),
    () => fs.readdirSync(root),
  ];
  const seen = [];
  for (const step of steps) seen.push([String(step), await outcomeOf(step)]);
  return seen;
}

describe("The simulated file system", () => {
  it("gives the results and error codes of the real one", async () => {
    const root = temporaryDirectory();
    const expected = await script(realFs, realPromises, root).finally(() =>
      realFs.rmSync(root, { recursive: true }),
    );
    const seen = await runAlone(seed(), () => {
      standIn.mkdirSync("/root");
      return script(standIn as never, promisesStandIn as never, "/root");
    });
    expect(seen).to.deep.equal(expected);
  });
});
