import { expect } from "chai";
import { until } from "@raftkv/kit";
import { LineOutput } from "../../dist/log-lines/line-output.js";

/** Takes so many bytes as it has room for, and then fails with `code`. */
class Reader {
  text = "";
  room = Infinity;
  code = "EAGAIN";

  readonly take = (bytes: Buffer): number => {
    if (this.room === 0) throw Object.assign(new Error(this.code), { code: this.code });
    const taken = Math.min(this.room, bytes.length);
    this.room -= taken;
    this.text += bytes.toString("latin1", 0, taken);
    return taken;
  };
}

describe("lines on their way to a reader", () => {
  let reader: Reader;
  let output: LineOutput;
  const write = (...lines: string[]): void => lines.forEach((line) => output.write(`${line}\n`));

  beforeEach(() => {
    reader = new Reader();
    // Two of the lines below.
    output = new LineOutput(reader.take, 10);
  });
  afterEach(() => {
    reader.room = Infinity;
    output.flush();
  });

  it("are written at once where there is room, also one that is larger than all that may wait", () => {
    write("aaaa", "b".repeat(30));
    expect([reader.text, output.dropped]).to.deep.equal([`aaaa\n${"b".repeat(30)}\n`, 0]);
  });

  it("wait for a reader that is behind, and come without another line being written", async () => {
    reader.room = 0;
    write("aaaa", "bbbb");
    reader.room = Infinity;
    await until("they have come", () => (reader.text === "" ? null : true));
    expect([reader.text, output.dropped]).to.deep.equal(["aaaa\nbbbb\n", 0]);
  });

  for (const [code, flushed] of [
    ["EAGAIN", "full"],
    ["ENOSPC", "failed"],
    ["EPIPE", "failed"],
  ] as const) {
    it(`lose the oldest over ${code}, never half of one, and a line says how many`, () => {
      Object.assign(reader, { code, room: 2 });
      write("aaaa", "bbbb", "cccc", "dddd", "eeee");
      expect([output.flush(), output.dropped]).to.deep.equal([flushed, 2]);
      reader.room = Infinity;
      expect(output.flush()).to.equal("written");
      expect(reader.text).to.equal("aaaa\n2 lines were dropped\ndddd\neeee\n");
    });
  }

  it("are all counted when the reader stops again in the middle of that line", () => {
    reader.room = 0;
    write("aaaa", "bbbb", "cccc");
    reader.room = 4;
    write("dddd", "eeee");
    reader.room = Infinity;
    output.flush();
    expect(reader.text).to.equal("1 lines were dropped\n2 lines were dropped\ndddd\neeee\n");
    expect(output.dropped).to.equal(3);
  });
});
