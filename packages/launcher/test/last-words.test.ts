import { appendFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { directoryForEachTest } from "@raftkv/kit";
import { lastProgress, exitReason } from "../dist/cluster/last-words.js";

/** The node's log formatter, which its package does not export. Using it checks that reader and writer agree. */
const LINE_FORMAT = new URL("../../node/dist/log-lines/line-format.js", import.meta.url).href;

describe("exitReason", () => {
  const directory = directoryForEachTest();
  const path = (): string => join(directory(), "node.log");

  it("reads only what the node has logged since its last start", () => {
    writeFileSync(path(), "error: of an earlier start (OLD)\n");
    const from = statSync(path()).size;
    expect(exitReason(path(), from)).to.equal(null);
    appendFileSync(path(), "error: the disk is full (ENOSPC)\n");
    expect(exitReason(path(), from)).to.equal("the disk is full (ENOSPC)");
  });

  it("returns the last error as one line, even if a stack trace or other lines follow", () => {
    const fatal = JSON.stringify({ level: 60, msg: "this node stops: torn" });
    writeFileSync(path(), `{"level":30,"msg":"listening"}\n${fatal}\n{"level":30,"msg":"stopped"}\n`);
    expect(exitReason(path(), 0)).to.equal("this node stops: torn");
    writeFileSync(path(), "error: Error: a bug\n    at here (file.js:1:2)\n");
    expect(exitReason(path(), 0)).to.equal("Error: a bug");
  });

  it("returns the last line if none is an error, and null if there is no log file", () => {
    writeFileSync(path(), "node: bad option: --nope\n\n");
    expect(exitReason(path(), 0)).to.equal("node: bad option: --nope");
    expect(exitReason(join(directory(), "none"), 0)).to.equal(null);
  });
});

describe("lastProgress", () => {
  const directory = directoryForEachTest();

  it("returns the last progress message that the node has logged since its last start", () => {
    const path = join(directory(), "node.log");
    const line = (segments: number): string =>
      `${JSON.stringify({ level: 30, opening: "log", segments, msg: `read ${segments} of 9` })}\n`;
    writeFileSync(path, line(8));
    const from = statSync(path).size;
    expect(lastProgress(path, from)).to.equal(null);
    appendFileSync(path, `${line(1)}${line(2)}{"level":30,"msg":"the \\"opening\\": is done"}\n`);
    expect(lastProgress(path, from)).to.equal("read 2 of 9");
    const cutFrom = statSync(path).size;
    writeFileSync(path, line(3));
    expect(lastProgress(path, cutFrom), "a log that was cut meanwhile").to.equal("read 3 of 9");
    expect(lastProgress(join(directory(), "none"), 0)).to.equal(null);
  });
});

describe("a node's log in the text style", () => {
  const directory = directoryForEachTest();
  const path = (): string => join(directory(), "node.log");
  let log: (level: number, msg: string, fields?: object) => void;
  before(async () => {
    const { lineFormat } = (await import(LINE_FORMAT)) as {
      readonly lineFormat: (style: string, reader: object) => (json: string) => string;
    };
    const format = lineFormat("text", { isTerminal: false, env: {} });
    const head = { time: 0, node: "n-1.a", group: 1, term: 12 };
    log = (level, msg, fields = {}) =>
      appendFileSync(path(), format(JSON.stringify({ level, ...head, ...fields, msg })));
  });

  it("exitReason returns the last error without time and fields, or else the last line", () => {
    log(40, "the disk fills up", { freeBytes: 7 });
    expect(exitReason(path(), 0)).to.equal("the disk fills up");
    log(50, "a: b");
    log(30, "listening");
    expect(exitReason(path(), 0)).to.equal("a: b");
    log(60, "this node stops: torn", { error: "Error: torn\n    at here" });
    log(30, "stopped");
    expect(exitReason(path(), 0)).to.equal("this node stops: torn");
  });

  it("lastProgress returns the last line with an `opening` field, and ignores lines that only quote one", () => {
    log(30, "read 2 of 9", { opening: "log", segments: 2 });
    log(40, 'refused\topening="log"');
    log(40, "refused", { origin: 'opening="log"' });
    expect(lastProgress(path(), 0)).to.equal("read 2 of 9");
    log(30, "went through 5 records", { opening: "store", records: 5 });
    expect(lastProgress(path(), 0)).to.equal("went through 5 records");
  });
});
