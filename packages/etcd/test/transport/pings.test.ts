// The second argument of `answer` is the number of DATA frames sent so far. If it has grown, the ping follows a
// response, and its acknowledgement is delayed so that it can share a write with later frames.
import { expect } from "chai";
import { until } from "@raftkv/kit";
import type { FrameWriter } from "../../dist/http2/frame-writer.js";
import { PingAnswers } from "../../dist/http2/ping-answers.js";

describe("PingAnswers", () => {
  let sent: string[];
  let pings: PingAnswers;

  beforeEach(() => {
    const own: string[] = [];
    const frame: FrameWriter["frame"] = (_type, _flags, _id, payload) => void own.push(String(payload));
    sent = own;
    pings = new PingAnswers({ frame } as FrameWriter);
  });

  it("acknowledges a ping at once if no response came before it", () => {
    pings.answer(Buffer.from("a"), 0);
    expect(sent).to.deep.equal(["a"]);
  });

  it("delays the acknowledgement after a response, and sends it once on release()", () => {
    pings.answer(Buffer.from("a"), 1);
    expect(sent).to.deep.equal([]);
    pings.release();
    pings.release();
    pings.answer(Buffer.from("b"), 1);
    expect(sent).to.deep.equal(["a", "b"]);
  });

  it("sends a delayed acknowledgement first when another ping arrives", () => {
    pings.answer(Buffer.from("a"), 1);
    pings.answer(Buffer.from("b"), 2);
    expect(sent).to.deep.equal(["a", "b"]);
  });

  it("sends a delayed acknowledgement by a timer if nothing else is sent", async () => {
    for (const dataFrames of [1, 2]) {
      pings.answer(Buffer.from("a"), dataFrames);
      await until("the ping is answered", () => sent.length === dataFrames);
    }
  });
});
