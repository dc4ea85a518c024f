import { execFileSync, spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  readlinkSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { restoreSnapshot } from "@raftkv/node";
import type { RestoreOptions } from "@raftkv/node";
import { PATIENCE_MS, directoryForEachTest } from "@raftkv/kit";
import { PATIENTLY, raftkv } from "../support/captured.js";
import { answerJson, fakeNode } from "../support/fake-node.js";
import { oneNode } from "../support/one-node.js";
import { PATIENT_NODES, RAFTKV } from "../support/process.js";

describe("raftkv snapshot", () => {
  const directory = directoryForEachTest();
  const node = oneNode();
  before(() => raftkv(["kv", "put", "k", "v", "--endpoints", node.endpoint]));

  const run = (...args: readonly string[]) =>
    raftkv(["snapshot", ...args], { cwd: directory(), env: { RAFTKV_ENDPOINTS: node.endpoint } });

  it("save overwrites a file only with --force, refuses a bad target, and leaves no temporary file", async () => {
    writeFileSync(join(directory(), "taken"), "mine");
    const refused = await run("save", "taken");
    expect(refused).to.include({ code: 2 });
    expect(refused.err).to.contain("FILE_EXISTS").and.to.contain("--force");
    expect(readFileSync(join(directory(), "taken"), "utf8")).to.equal("mine");
    expect(await run("save", "taken", "--force")).to.include({ code: 0, err: "" });
    expect(await run("inspect", "taken")).to.include({ code: 0 });
    expect(readdirSync(directory())).to.deep.equal(["taken"]);
    expect((await run("save", ".")).err).to.contain("BAD_OUTPUT");
    expect((await run("save", "nowhere/file")).err).to.contain("BAD_OUTPUT");
    symlinkSync("/dev/null", join(directory(), "device"));
    expect((await run("save", "device", "--force")).err)
      .to.contain("not a regular file")
      .and.to.contain("BAD_OUTPUT");
    expect(readlinkSync(join(directory(), "device")), "it has its name still").to.equal("/dev/null");
  });

  it("save leaves no file if the download is truncated or damaged", async () => {
    await run("save", "whole");
    const whole = readFileSync(join(directory(), "whole"));
    const damaged = Buffer.from(whole);
    damaged[whole.length - 60] = (damaged[whole.length - 60] ?? 0) ^ 1;
    const truncated = whole.subarray(0, whole.length - 40);
    for (const bytes of [truncated, damaged]) {
      const fake = await fakeNode((_request, response) => response.end(bytes));
      const done = await run("save", "broken", "--endpoints", fake.endpoint);
      await fake.close();
      expect(done, done.err).to.include({ code: 1 });
      expect(done.err).to.contain("SNAPSHOT_DAMAGED");
    }
    const cut = await fakeNode((_request, response) => {
      response.write(whole.subarray(0, 100), () => response.destroy());
    });
    const done = await run("save", "broken", "--endpoints", cut.endpoint);
    await cut.close();
    expect(done).to.include({ code: 3 });
    expect(done.err).to.contain("the download from").and.to.contain("UNAVAILABLE");
    expect(readdirSync(directory())).to.deep.equal(["whole"]);
  });

  it("restore leaves nothing behind when Ctrl-C interrupts it", async () => {
    await run("save", "whole");
    // The signal comes once the nodes' directories exist, as the snapshot is about to be read.
    const interrupt = `const fs = require("node:fs"), { createReadStream } = fs;
      fs.createReadStream = (...given) => {
        if (fs.existsSync("restored/n1")) process.kill(process.pid, "SIGINT");
        return createReadStream(...given);
      };`;
    writeFileSync(join(directory(), "interrupt.cjs"), interrupt);
    const restore = "snapshot restore whole --dir restored --client-port 0 --peer-port 0".split(" ");
    const ended = spawnSync(process.execPath, ["-r", "./interrupt.cjs", ...RAFTKV, ...restore], {
      cwd: directory(),
    });
    expect(ended.signal, String(ended.stderr)).to.equal("SIGINT");
    expect(readdirSync(directory()).sort()).to.deep.equal(["interrupt.cjs", "whole"]);
  });

  it("save tries the next endpoint after a refusal, and gives each reason if all refuse", async () => {
    const fake = await fakeNode((_request, response) => answerJson(response, 503, { error: "not me" }));
    expect(await run("save", "one", "--endpoints", `${fake.endpoint},${node.endpoint}`)).to.include({
      code: 0,
    });
    const none = await run("save", "two", "--endpoints", fake.endpoint);
    await fake.close();
    expect(none).to.include({ code: 3 });
    expect(none.err).to.contain(`${fake.endpoint}: not me`);
  });

  it("inspect reports the offset of damage, as text and as JSON, with exit code 1", async () => {
    await run("save", "file");
    const path = join(directory(), "file");
    const bytes = readFileSync(path);
    // Each chunk begins with "RKVS".
    const lastChunkAt = bytes.lastIndexOf("RKVS");
    const at = lastChunkAt + 25;
    bytes[at] = (bytes[at] ?? 0) ^ 4;
    writeFileSync(path, bytes);
    const said = await run("inspect", "file");
    expect(said).to.include({ code: 1 });
    expect(said.err).to.contain(`is damaged at byte ${lastChunkAt} (chunk 2)`);
    const { error } = JSON.parse((await run("inspect", "file", "--json")).err) as {
      error: Record<string, unknown>;
    };
    expect(error).to.include({ code: "SNAPSHOT_DAMAGED", exitCode: 1, offset: lastChunkAt, chunk: 2 });
    expect(error["expected"]).to.match(/^a checksum of 0x/);
    expect(error["found"]).to.match(/^0x/);
    const restored = await run("restore", "file", "--dir", "made");
    expect(restored).to.include({ code: 1 });
    expect(existsSync(join(directory(), "made")), "nothing is left").to.equal(false);
    expect(await run("inspect", "missing")).to.include({ code: 2 });
  });

  it("a failed restore removes only what it created, not existing directories or others' files", async () => {
    await run("save", "file");
    const path = join(directory(), "file");
    // A missing last byte is noticed only at the end of the file.
    writeFileSync(path, readFileSync(path).subarray(0, -1));
    const failed = async (dataDir: string): Promise<void> => {
      const place = ["--name", "n1", "--data-dir", dataDir, "--initial-cluster", "n1=127.0.0.1:7501"];
      const done = await run("restore", "file", ...place);
      expect(done, done.err).to.include({ code: 1 });
    };
    mkdirSync(join(directory(), "there"));
    await failed("there");
    expect(readdirSync(join(directory(), "there"))).to.deep.equal([]);
    await failed("there/deep/down");
    expect(readdirSync(join(directory(), "there"))).to.deep.equal([]);

    const dataDir = join(directory(), "shared", "n1");
    const options: RestoreOptions = {
      file: path,
      members: [{ name: "n1", host: "127.0.0.1", port: 7501, witness: false }],
      targets: [{ name: "n1", dataDir }],
      bumpRevision: 0,
      markCompacted: false,
      control: false,
      onProgress: () => writeFileSync(join(dataDir, "of somebody else"), ""),
    };
    const error = await restoreSnapshot(options).catch((failure: unknown) => failure);
    expect(error).to.have.property("code", "SNAPSHOT_DAMAGED");
    expect(readdirSync(dataDir)).to.deep.equal(["of somebody else"]);
  });

  it("restore --dir creates a cluster that `cluster start` resumes (R25), and refuses a directory in use", async () => {
    await run("save", "file");
    const ports = ["--client-port", "0", "--peer-port", "0"];
    const done = await run("restore", "file", "--dir", "made", "--nodes", "2", ...ports, "--control");
    expect(done, done.err).to.include({ code: 0 });
    expect(done.out.toString()).to.contain("cluster start --dir made").and.to.contain("controlled");
    const one = await run("restore", "file", "--dir", "one", "--nodes", "1", ...ports);
    expect(one.out.toString()).to.match(/^restored 1 node in /);
    for (const place of ["made", "."]) {
      const again = await run("restore", "file", "--dir", place, ...ports);
      expect(again).to.include({ code: 2 });
      expect(again.err).to.contain("NOT_EMPTY");
    }
    const cluster = (...args: readonly string[]) =>
      raftkv(["cluster", ...args], { cwd: directory(), env: PATIENT_NODES });
    const started = await cluster("start", "--dir", "made", "--detach", PATIENTLY);
    expect(started, started.err).to.include({ code: 0 });
    expect(await cluster("stop", "--dir", "made")).to.include({ code: 0 });
    const member = ["--name", "n1", "--data-dir", "made/n1", "--initial-cluster", "n1=127.0.0.1:7501"];
    const inUse = await run("restore", "file", ...member);
    expect(inUse).to.include({ code: 2 });
    expect(inUse.err).to.contain("FOREIGN_DATA");
  });

  it("restore --control prints the same hash as inspect, whatever the other options", async () => {
    await run("save", "file");
    const inspected = (await run("inspect", "file")).out.toString();
    const [, hash] = /^hash +([0-9a-f]{32,})$/m.exec(inspected) ?? [];
    const member = "--name n1 --initial-cluster n1=127.0.0.1:7501 --data-dir";
    const cluster = "--nodes 1 --client-port 0 --peer-port 0 --dir";
    const restore = async (line: string): Promise<string> =>
      (await run("restore", "file", ...line.split(" "))).out.toString();
    for (const line of [`${member} a`, `${cluster} b`, `${member} c --bump-revision 1000 --mark-compacted`]) {
      const [first = ""] = (await restore(`${line} --control`)).split("\n");
      expect(first.split("; ").at(-1), line).to.equal(`controlled, hash ${hash}`);
    }
    const json = JSON.parse(await restore(`${member} d --control --json`)) as Record<string, unknown>;
    expect(json["hash"]).to.equal(hash);
    expect(json["stateHash"]).to.match(/^[0-9a-f]{32,}$/);
    expect(JSON.parse(await restore(`${member} e --json`))).to.include({ hash: null, stateHash: null });
  });

  it("restore accepts a directory that holds only lost+found, and refuses one with anything else", async () => {
    await run("save", "file");
    const member = ["--name", "n1", "--initial-cluster", "n1=127.0.0.1:7501", "--data-dir"];
    const cluster = ["--nodes", "1", "--client-port", "0", "--peer-port", "0", "--dir"];
    const cases = [
      { args: member, holds: ["lost+found"], code: 0 },
      { args: member, holds: ["lost+found", "wal/lost+found"], code: 0 },
      { args: cluster, holds: ["lost+found"], code: 0 },
      { args: member, holds: ["lost+found", "photos"], code: 2 },
      { args: member, holds: ["wal/lost+found", "wal/1.wal"], code: 2 },
      { args: cluster, holds: ["lost+found", "photos"], code: 2 },
    ];
    for (const [at, { args, code, holds }] of cases.entries()) {
      const paths = holds.map((name) => join(directory(), `disk${at}`, name));
      for (const path of paths) mkdirSync(path, { recursive: true });
      const ended = await run("restore", "file", ...args, `disk${at}`);
      expect(ended, `${holds.join()}: ${ended.err}`).to.include({ code });
      expect(ended.err).not.to.contain("lost+found");
      expect(paths.filter((path) => existsSync(path))).to.deep.equal(paths);
    }
  });

  it("restore quotes the directory for the shell in the command that it suggests", async () => {
    await run("save", "file");
    const cluster = ["--nodes", "1", "--client-port", "0", "--peer-port", "0"];
    for (const name of ["my cluster", "Jo's", "ca$h (Prüfung)"]) {
      const { out } = await run("restore", "file", "--dir", name, ...cluster);
      const [, typed = ""] = /cluster start --dir (.*)/.exec(out.toString()) ?? [];
      const read = execFileSync("sh", ["-c", `printf '[%s]' ${typed}`], {
        encoding: "utf8",
        timeout: PATIENCE_MS,
      });
      expect(read).to.equal(`[${name}]`);
    }
  });

  it("restore refuses invalid and conflicting options with exit code 2", async () => {
    await run("save", "file");
    const expectRefused = async (options: string, says: string): Promise<void> => {
      const done = await run("restore", "file", ...options.split(" "));
      expect(done, done.err).to.include({ code: 2 });
      expect(done.err).to.contain(says);
    };
    const members = "--initial-cluster n1=127.0.0.1:7501";
    await expectRefused("--name n1", "must be given together");
    await expectRefused(`--name n9 --data-dir d ${members}`, "n9");
    await expectRefused("--name n1 --data-dir d --initial-cluster n1", "--initial-cluster");
    await expectRefused(`--name n1 --data-dir d ${members} --nodes 3`, "--nodes");
    await expectRefused(`--name n1 --data-dir /proc/x ${members}`, "that this user can make and write to");
    await expectRefused("--nodes 0", "--nodes");
    await expectRefused("--bump-revision x", "--bump-revision");
    await expectRefused(`--bump-revision ${Number.MAX_SAFE_INTEGER}`, "but must be at most");
    expect(readdirSync(directory())).to.deep.equal(["file"]);
  });
});
