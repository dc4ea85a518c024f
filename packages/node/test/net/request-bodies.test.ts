// `RequestBodies` reads the bodies of HTTP requests, within the limits on their size and on the node's memory.
import { Socket } from "node:net";
import { IncomingMessage } from "node:http";
import { expect } from "chai";
import { RequestBodies } from "../../dist/net/request-bodies.js";
import { responseTo } from "../support/plain-parts.js";
import type { MonitoredConnection } from "../../dist/net/connection-monitor.js";
import type { ThrottledSocket } from "../../dist/scheduling/scheduler.js";

class FakeRequest extends IncomingMessage {
  constructor() {
    super(new Socket());
  }

  send(text: string): this {
    this.emit("data", Buffer.from(text));
    return this;
  }

  end(): void {
    this.complete = true;
    this.push(null);
  }

  abort(): void {
    this.destroy();
  }
}

const BYTES_MAX = 20;

/** All requests come from one sender. `monitored` holds the bodies that are still arriving. */
function setUp() {
  const limits = { partialBytes: Infinity };
  const monitored = new Set<MonitoredConnection & ThrottledSocket>();
  const host = { limits, monitored, received() {}, scheduler: { received() {} } };
  const bodies = new RequestBodies(host);
  const readJson = (req = new FakeRequest()) => ({
    req,
    outcome: bodies.read(responseTo(req), "sender", { bytes: BYTES_MAX, depth: 9, parts: 9 }),
  });
  const readBytes = (req = new FakeRequest()) => ({
    req,
    outcome: bodies.readBytes(responseTo(req), "sender", BYTES_MAX),
  });
  const keptBytes = () => [...monitored].reduce((sum, body) => sum + body.partialBytes, 0);
  return { keptBytes, limits, monitored, readBytes, readJson };
}

describe("RequestBodies (C5, C7)", () => {
  const NOT_ONE_OBJECT = { code: "INVALID_ARGUMENT", message: "the body is not one JSON object" };

  it("accepts exactly one JSON object, with any white space around it", async () => {
    const outcomeOf = (text: string) => {
      const { outcome, req } = setUp().readJson();
      req.send(text).end();
      return outcome;
    };
    expect(await outcomeOf(" {}\n")).to.deep.equal({ json: {} });
    for (const text of ["", '{"a":', "{}{", "{}{}"])
      expect(await outcomeOf(text), text).to.deep.equal(NOT_ONE_OBJECT);
  });

  it("accepts a body of exactly the limit, and refuses one more byte with TOO_LARGE", async () => {
    const [fitting, larger] = [BYTES_MAX, BYTES_MAX + 1].map((bytes) => {
      const { outcome, req } = setUp().readJson();
      req
        .send('{"a"')
        .send(":1}".padEnd(bytes - 4))
        .end();
      return outcome;
    });
    expect(await fitting).to.deep.equal({ json: { a: 1 } });
    expect(await larger).to.deep.equal({
      code: "TOO_LARGE",
      message: "the body has 21 bytes: allowed are 20",
    });
  });

  it("returns raw bytes as they came", async () => {
    const { outcome, req } = setUp().readBytes();
    req.send("not ").send("JSON").end();
    expect(await outcome).to.deep.equal(Buffer.from("not JSON"));
  });

  it("refuses a body that was cut off, even if it looks complete", async () => {
    const { readBytes, readJson } = setUp();
    for (const { outcome, req } of [readJson(), readBytes()]) {
      req.send("{}").abort();
      expect(await outcome).to.include({ code: "INVALID_ARGUMENT" });
    }
  });

  it("does not wait for a request that has closed already", async () => {
    const closed = new FakeRequest().destroy();
    expect(await setUp().readJson(closed).outcome).to.deep.equal(NOT_ONE_OBJECT);
  });

  it("refuses raw bytes that announce too large a size without waiting for them", async () => {
    const req = new FakeRequest();
    req.headers["content-length"] = String(BYTES_MAX + 1);
    expect(await setUp().readBytes(req).outcome).to.include({ code: "TOO_LARGE" });
  });

  it("keeps nothing of a refused body while the rest of it arrives", () => {
    const { keptBytes, readBytes } = setUp();
    readBytes().req.send("x".repeat(BYTES_MAX)).send("x");
    expect(keptBytes()).to.equal(0);
  });

  it("lets one sender's unfinished bodies fill a quarter of the memory limit, and no more", async () => {
    const { keptBytes, limits, readJson } = setUp();
    readJson().req.send("{}");
    const bytesOfOne = keptBytes();
    const readAnother = () => {
      const { outcome, req } = readJson();
      req.send("{}").end();
      return outcome;
    };
    limits.partialBytes = 4 * (2 * bytesOfOne);
    expect(await readAnother()).to.deep.equal({ json: {} });
    limits.partialBytes -= 1;
    expect(await readAnother()).to.include({ code: "OVERLOADED" });
  });

  it("pauses a request while the throttle holds its body", () => {
    const { monitored, readJson } = setUp();
    const { req } = readJson();
    for (const isHeld of [true, false]) {
      for (const body of monitored) body.hold(isHeld);
      expect(req.isPaused()).to.equal(isHeld);
    }
  });
});
