import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { PassThrough } from "node:stream";
import { PEER_PATH } from "@raftkv/protocol";
import { expect } from "chai";
import { NativeListener } from "../../dist/native/listener.js";
import type { NativeListenerOptions } from "../../dist/native/listener.js";

/** Returns the reason for which the listener turns away a WebSocket upgrade at this path. */
function refusalOf(url: string): string {
  let refusal = "";
  const address = { turnAway: (why: string) => (refusal = why) };
  const options = { address, dispatcher: { limits: { frameBytes: 1024 } } };
  const socket = new PassThrough() as unknown as Socket;
  const listener = new NativeListener(options as unknown as NativeListenerOptions);
  listener.upgrade({ url } as IncomingMessage, socket, Buffer.alloc(0));
  socket.destroy();
  return refusal;
}

describe("NativeListener.upgrade", () => {
  it("blames a wrong peer address only if the upgrade is for the peer protocol", () => {
    expect(refusalOf(PEER_PATH)).to.match(/^a member dialled .* client address .*raftkv member update/);
    expect(refusalOf("/other")).to.equal("the upgrade is not for the client protocol");
  });
});
