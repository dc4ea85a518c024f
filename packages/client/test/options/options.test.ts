import { DEADLINE_MS_MAX, TTL_MS_MAX } from "@raftkv/protocol";
import { expect } from "chai";
import {
  toCallback,
  toMilliseconds,
  toSettings,
  toSignal,
  toSize,
  toTtlMs,
} from "../../dist/options/options.js";

// These functions check the options that a program passes to the client. A program in JavaScript may pass anything.

function expectRefusal(check: () => unknown, message: string | RegExp): void {
  expect(check).to.throw(message).with.property("code", "INVALID_ARGUMENT");
}

describe("the checks of options", () => {
  it("ask for the endpoints if the options of connect are null", () => {
    expectRefusal(() => toSettings(null as never), /endpoint/);
  });

  it("take a number of milliseconds up to the longest timer", () => {
    expect(toMilliseconds("timeoutMs", DEADLINE_MS_MAX, 1)).to.equal(DEADLINE_MS_MAX);
    for (const value of [0, DEADLINE_MS_MAX + 1, "5", true])
      expectRefusal(() => toMilliseconds("timeoutMs", value as never, 1), "timeoutMs is");
  });

  it("take null for no signal and for no callback", () => {
    expect(toSignal(null)).to.equal(null);
    expect(toCallback("onConnected", null)).to.equal(null);
  });

  it("refuse an object that has only a part of a signal", () => {
    for (const value of [{ aborted: false }, new EventTarget()])
      expectRefusal(() => toSignal(value as never), "an AbortSignal is expected");
  });

  it("take a TTL from one millisecond up to the longest", () => {
    expect(toTtlMs(0.001)).to.equal(1);
    expect(toTtlMs(TTL_MS_MAX / 1000)).to.equal(TTL_MS_MAX);
    for (const seconds of [0, TTL_MS_MAX / 1000 + 1]) expectRefusal(() => toTtlMs(seconds), "ttlSeconds is");
  });

  it("take a size that is a whole number from 1", () => {
    expect(toSize("maxBytes", 1, 9)).to.equal(1);
    for (const value of [0, -1, 1.5, Infinity])
      expectRefusal(() => toSize("maxBytes", value, 9), "maxBytes is");
  });
});
