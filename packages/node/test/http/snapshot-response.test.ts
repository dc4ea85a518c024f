import { Socket } from "node:net";
import { failure, stoppedClock } from "@raftkv/kit";
import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import { sendSaved } from "../../dist/http/snapshot-response.js";
import { FakeResponse } from "./fake-response.js";

// `sendSaved` streams the pieces of a snapshot to an HTTP client, and drops a client that stops reading.

const IDLE_MS = 4_000;
const CHECKS_PER_IDLE_TIME = 4;

/** Sends a snapshot of the pieces "ab" and "cd". */
function sendTo(response: FakeResponse, idleMs = IDLE_MS): Promise<unknown> {
  return sendSaved(response, idleMs, async (take) => {
    for (const piece of ["ab", "cd"]) await take(Buffer.from(piece));
    return null;
  });
}

describe("sendSaved (C7)", () => {
  stoppedClock();

  it("sends the pieces in one response", async () => {
    const response = new FakeResponse();
    expect(await sendTo(response)).to.equal(null);
    expect(response).to.include({ status: 200, text: "abcd", writableEnded: true, destroyed: false });
  });

  it("leaves a refusal or a failure before the first piece to the caller", async () => {
    const response = new FakeResponse();
    expect(await sendSaved(response, IDLE_MS, async () => "busy")).to.equal("busy");
    const error = new Error("unreadable");
    expect(await failure(sendSaved(response, IDLE_MS, () => Promise.reject(error)))).to.equal(error);
    expect(response).to.include({ headersSent: false, writableEnded: false, destroyed: false });
  });

  it("sends nothing over a connection that has closed", async () => {
    const response = new FakeResponse(new Socket().destroy());
    await sendTo(response);
    expect(response).to.include({ text: "", destroyed: true });
  });

  it("sends the next piece only when the client has taken the last", async () => {
    const response = Object.assign(new FakeResponse(), { isFull: true });
    const sending = sendTo(response);
    await nextTurn();
    expect(response.text).to.equal("ab");
    response.isFull = false;
    response.emit("drain");
    await sending;
    expect(response).to.include({ text: "abcd", writableEnded: true });
  });

  it("aborts a response that fails while it waits for the client", async () => {
    const response = Object.assign(new FakeResponse(), { isFull: true });
    const sending = sendTo(response);
    response.emit("error", new Error("reset"));
    await sending;
    expect(response).to.include({ text: "ab", destroyed: true });
  });
});

describe("sendSaved, to a client that does not take a piece (C7)", () => {
  /** Returns how many times the socket was checked before the client was dropped. */
  async function checksUntilDropped({ checksWithProgress }: { checksWithProgress: number }): Promise<number> {
    let checks = 0;
    // Each check reads `bytesWritten` once. The first one only notes where the socket stands.
    const socket = Object.defineProperties(new Socket(), {
      writableLength: { value: 1 },
      bytesWritten: { get: () => Math.min(checks++, checksWithProgress) },
    });
    const response = Object.assign(new FakeResponse(socket), { isFull: true });
    // This idle time makes for one check in each millisecond.
    await sendTo(response, CHECKS_PER_IDLE_TIME);
    expect(response.destroyed).to.equal(true);
    return checks;
  }

  it("drops the client after an idle time without progress", async () => {
    expect(await checksUntilDropped({ checksWithProgress: 0 })).to.equal(CHECKS_PER_IDLE_TIME);
  });

  it("waits as long as the socket makes progress", async () => {
    expect(await checksUntilDropped({ checksWithProgress: 6 })).to.equal(1 + 6 + CHECKS_PER_IDLE_TIME);
  });
});
