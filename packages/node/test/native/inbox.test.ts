import {
  DEFAULT_LIMITS,
  ProtocolError,
  encodeRequests,
  getRequest,
  putRequest,
  watchCancelRequest,
} from "@raftkv/protocol";
import { expect } from "chai";
import { Inbox, bytesOf } from "../../dist/native/inbox.js";

/** Returns an inbox whose connection is full once it has been offered `room` requests. */
function inboxWithRoom(room: number) {
  const owner = {
    room,
    seen: [] as number[],
    get isFull() {
      return this.seen.length >= this.room;
    },
    offer: ({ requestId }: { requestId: number }) => void owner.seen.push(requestId),
    refuseInTurn: (requestId: number) => void owner.seen.push(-requestId),
  };
  return { owner, inbox: new Inbox(owner, DEFAULT_LIMITS) };
}

const frameOf = (...ids: number[]) =>
  Buffer.from(encodeRequests(ids.map((id) => watchCancelRequest(id, 0, 1))));

describe("Inbox", () => {
  it("offers requests in order while the connection has room, and none after the close", () => {
    const { inbox, owner } = inboxWithRoom(1);
    inbox.add(frameOf(1, 2));
    inbox.add(frameOf(3, 4));
    expect(owner.seen).to.deep.equal([1]);
    owner.room = 3;
    inbox.resume();
    inbox.close();
    owner.room = 9;
    inbox.resume();
    expect(owner.seen).to.deep.equal([1, 2, 3]);
  });

  it("counts a large frame's bytes for its writes, however many reads it has besides (C7)", () => {
    const [key, sizes] = [Buffer.from("k"), [] as number[]];
    const frame = encodeRequests([putRequest(1, 0, key, Buffer.alloc(900_000)), getRequest(2, 0, key, true)]);
    const offer = (...offered: Parameters<typeof bytesOf>) => void sizes.push(bytesOf(...offered));
    new Inbox({ isFull: false, offer, refuseInTurn() {} }, DEFAULT_LIMITS).add(Buffer.from(frame));
    expect(sizes).to.deep.equal([frame.length, 0]);
  });

  it("rejects a frame without requests, but decodes none before it is next", () => {
    const { inbox, owner } = inboxWithRoom(0);
    inbox.add(frameOf());
    owner.room = 1;
    expect(() => inbox.resume()).to.throw(ProtocolError);
  });
});
