import { expect } from "chai";
import { until } from "@raftkv/kit";
import type { FrameWriter } from "../../dist/http2/frame-writer.js";
import { PingAnswers } from "../../dist/http2/ping-answers.js";

describe("the answer to a ping", () => {
  let sent: string[];
  let pings: PingAnswers;

  beforeEach(() => {
    const own: string[] = [];
    const frame: FrameWriter["frame"] = (_type, _flags, _id, payload) => void own.push(String(payload));
    sent = own;
    pings = new PingAnswers({ frame } as FrameWriter);
  });

  it("leaves at once unless a response came before the ping", () => {
    pings.answer(Buffer.from("a"), 0);
    expect(sent).to.deep.equal(["a"]);
  });

  it("waits behind a response, and leaves once with the next frames", () => {
    pings.answer(Buffer.from("a"), 1);
    expect(sent).to.deep.equal([]);
    pings.release();
    pings.release();
    pings.answer(Buffer.from("b"), 1);
    expect(sent).to.deep.equal(["a", "b"]);
  });

  it("is neither lost nor overtaken when another ping comes", () => {
    pings.answer(Buffer.from("a"), 1);
    pings.answer(Buffer.from("b"), 2);
    expect(sent).to.deep.equal(["a", "b"]);
  });

  it("leaves by itself when nothing follows, each time", async () => {
    for (const dataFrames of [1, 2]) {
      pings.answer(Buffer.from("a"), dataFrames);
      await until("the ping is answered", () => sent.length === dataFrames);
    }
  });
});
