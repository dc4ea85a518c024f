// `HttpClient` is the node's state for one connection to /kv. Its `latest` is the last request over HTTP/1.1, and
// `requests` counts the open ones.
import { Socket } from "node:net";
import { standIn, stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { HttpClient } from "../../../dist/http/kv/http-client.js";
import { requestWith } from "../../support/plain-parts.js";
import { KeptBytes } from "../../../dist/scheduling/kept-bytes.js";

const SILENCE_MS = 100;
const MIB = 2 ** 20;

/** Returns a client whose account has room for 10 MiB. */
function connected() {
  const counter = { value: 0, writable: true };
  const counters = { bytesRead: counter, bytesWritten: counter, writableLength: counter };
  const socket = Object.assign(Object.defineProperties(new Socket(), counters), {
    bytesRead: 0,
    bytesWritten: 0,
    writableLength: 0,
    isEnding: false,
    destroySoon() {
      this.isEnding = true;
    },
  });
  const account = new KeptBytes(2 * 10 * MIB).account();
  const client = new HttpClient(socket, standIn({ connect: () => ({ close() {} }) }), account, undefined);
  const checkSilenceAt = (nowMs: number, { wasStalled = false } = {}) =>
    client.look(nowMs, wasStalled, SILENCE_MS);
  return { account, checkSilenceAt, client, socket };
}

describe("HttpClient", () => {
  stoppedClock();

  it("charges the values that fit, and gives each back once (C7)", () => {
    const { account, client } = connected();
    const value = Buffer.alloc(6 * MIB);
    expect(client.keep(value)).to.equal(null);
    expect(client.keep(Buffer.alloc(5 * MIB))).to.be.a("string");
    expect(client.keep(Buffer.alloc(4 * MIB))).to.equal(null);
    client.release(value);
    client.release(value);
    expect(account.bytes).to.equal(4 * MIB);
    client.close();
    expect(account.bytes).to.equal(0);
  });

  it("holds nothing for a client that has gone", () => {
    const { client, socket } = connected();
    socket.writableLength = 5;
    client.drop();
    expect(client.keep(Buffer.alloc(1))).to.include("gone");
    expect(client.unsentBytes).to.equal(0);
  });

  it("drops a silent client only if it has a reply to read or a request to finish", () => {
    for (const { unsentBytes, isRequestComplete, isDropped } of [
      { unsentBytes: 0, isRequestComplete: true, isDropped: false },
      { unsentBytes: 0, isRequestComplete: false, isDropped: true },
      { unsentBytes: 1, isRequestComplete: true, isDropped: true },
      { unsentBytes: 1, isRequestComplete: false, isDropped: true },
    ]) {
      const { checkSilenceAt, client, socket } = connected();
      socket.writableLength = unsentBytes;
      client.latest = { request: requestWith({ complete: isRequestComplete }), ended: Promise.resolve() };
      checkSilenceAt(SILENCE_MS - 1);
      expect(socket.destroyed).to.equal(false);
      checkSilenceAt(SILENCE_MS);
      expect(socket.destroyed).to.equal(isDropped);
    }
  });

  it("counts the silence anew when bytes move or this process was stalled", () => {
    for (const event of ["bytesRead", "bytesWritten", "stall"] as const) {
      const { checkSilenceAt, socket } = connected();
      socket.writableLength = 1;
      checkSilenceAt(0);
      if (event !== "stall") socket[event] += 1;
      checkSilenceAt(SILENCE_MS, { wasStalled: event === "stall" });
      checkSilenceAt(2 * SILENCE_MS - 1);
      expect(socket.destroyed, event).to.equal(false);
      checkSilenceAt(2 * SILENCE_MS);
      expect(socket.destroyed, event).to.equal(true);
    }
  });

  it("closes only an idle HTTP/1.1 connection when the node goes away", () => {
    for (const { isHttp1, requests, isEnding } of [
      { isHttp1: true, requests: 0, isEnding: true },
      { isHttp1: true, requests: 1, isEnding: false },
      { isHttp1: false, requests: 0, isEnding: false },
      { isHttp1: false, requests: 1, isEnding: false },
    ]) {
      const { client, socket } = connected();
      client.latest = isHttp1 ? { request: requestWith(), ended: Promise.resolve() } : null;
      client.requests = requests;
      client.goAway();
      expect(client.isClosing).to.equal(true);
      expect(socket.isEnding).to.equal(isEnding);
    }
  });
});
