// `Stream` is the handle that turns calls about one stream into requests, and their replies into results.
import { codeOf } from "@raftkv/kit";
import { expect } from "chai";
import type { Call } from "../../dist/calls/call.js";
import { Stream } from "../../dist/stream/stream.js";

const UNFENCED = { name: Buffer.from("s"), fence: Buffer.alloc(0) };

/** Returns a handle whose every request is answered with this state of the stream. */
function setUp(state: object | null) {
  const calls: Call[] = [];
  async function submit(call: Call): Promise<object> {
    calls.push(call);
    return { stream: state };
  }
  return { calls, stream: new Stream({ submit } as never, "s") };
}

describe("Stream", () => {
  it("has no info about a missing stream", async () => {
    expect(await setUp(null).stream.info()).to.equal(null);
    expect(await setUp(UNFENCED).stream.info()).to.deep.equal({ name: "s", fence: null });
  });

  it("clears the fence for null, but not for an accidental undefined", async () => {
    const { calls, stream } = setUp(UNFENCED);
    expect(await codeOf(stream.fence(undefined as never))).to.equal("INVALID_ARGUMENT");
    expect(calls).to.have.length(0);
    await stream.fence(null);
    expect(calls).to.have.length(1);
  });

  it("reports a protocol error if the answer to a change names no stream", async () => {
    expect(await codeOf(setUp(null).stream.trim(1))).to.equal("PROTOCOL");
  });
});
