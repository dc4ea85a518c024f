import { expect } from "chai";
import { until } from "@raftkv/kit";
import { LineOutput } from "../../dist/log-lines/line-output.js";

/** A fake destination for log lines. It accepts `room` bytes, and then fails with `code`. */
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

describe("LineOutput", () => {
  let reader: Reader;
  let output: LineOutput;
  const write = (...lines: string[]): void => lines.forEach((line) => output.write(`${line}\n`));

  beforeEach(() => {
    reader = new Reader();
    // The queue's limit of 10 bytes holds two lines such as "aaaa\n".
    output = new LineOutput(reader.take, 10);
  });
  afterEach(() => {
    reader.room = Infinity;
    output.flush();
  });

  it("writes at once if the reader has room, even a line that exceeds the queue's limit", () => {
    write("aaaa", "b".repeat(30));
    expect([reader.text, output.dropped]).to.deep.equal([`aaaa\n${"b".repeat(30)}\n`, 0]);
  });

  it("queues lines for a slow reader, and retries without waiting for another line", async () => {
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
    it(`drops the oldest whole lines on ${code}, and then reports how many`, () => {
      Object.assign(reader, { code, room: 2 });
      write("aaaa", "bbbb", "cccc", "dddd", "eeee");
      expect([output.flush(), output.dropped]).to.deep.equal([flushed, 2]);
      reader.room = Infinity;
      expect(output.flush()).to.equal("written");
      expect(reader.text).to.equal("aaaa\n2 lines were dropped\ndddd\neeee\n");
    });
  }

  it("counts all dropped lines if the reader stalls again in the middle of that report", () => {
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
