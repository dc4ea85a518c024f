// `KeptBytes` limits the memory of all pending requests and watches. One client's account may use half of that limit,
// and a request of up to 1 KiB is not counted. `keep` returns a refusal, or null if the request fits.
import { metricOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { DEFAULT_LIMITS, decodeClientFrame, encodeRequests, getRequest, putRequest } from "@raftkv/protocol";
import type { ClientRequest, WireRequest } from "@raftkv/protocol";
import { expect } from "chai";
import { Inbox } from "../../dist/native/inbox.js";
import { KeptRequests } from "../../dist/native/kept-requests.js";
import { KeptBytes } from "../../dist/scheduling/kept-bytes.js";

const KIB = 1024;
const frameOf = (...requests: WireRequest[]): Buffer => Buffer.from(encodeRequests(requests));
const largePut = putRequest(99, 0, Buffer.from("key"), Buffer.alloc(512 * KIB));

/** Returns a decoded get, whose key still points into a frame of over 512 KiB. */
function get(id: number, keyBytes: number): ClientRequest & { readonly key: Buffer } {
  const frame = frameOf(getRequest(id, 0, Buffer.alloc(keyBytes, "k"), true), largePut);
  return decodeClientFrame(frame, DEFAULT_LIMITS).requests[0] as ReturnType<typeof get>;
}

describe("the memory that pending native requests retain (C7)", () => {
  it("KeptRequests copies a key out of its large frame", () => {
    const request = get(1, 3);
    expect(new KeptRequests(new KeptBytes(0).account()).keep(request)).to.equal(null);
    expect(request.key.toString()).to.equal("kkk");
    expect(request.key.buffer.byteLength).to.be.below(128 * KIB);
  });

  it("Inbox marks a request as pinning its frame if the frame is large and has more than writes", () => {
    const pinsOf = (frame: Buffer): boolean[] => {
      const pins: boolean[] = [];
      const offer = (_request: unknown, { pinsFrame }: { pinsFrame: boolean }) => void pins.push(pinsFrame);
      new Inbox({ isFull: false, offer, refuseInTurn: () => undefined }, DEFAULT_LIMITS).add(frame);
      return pins;
    };
    const small = getRequest(1, 0, Buffer.from("key"), true);
    expect(pinsOf(frameOf(small))).to.deep.equal([false]);
    expect(pinsOf(frameOf(largePut))).to.deep.equal([false]);
    expect(pinsOf(frameOf(small, largePut))[0]).to.equal(true);
  });

  it("KeptRequests counts a request until its reply or the close, even with a duplicate id", () => {
    const all = new KeptBytes(512 * KIB);
    const kept = new KeptRequests(all.account());
    for (const id of [1, 2, 2, 3]) expect(kept.keep(get(id, 64 * KIB))).to.equal(null);
    expect(kept.keep(get(4, 2 * KIB))?.code).to.equal("OVERLOADED");
    expect(kept.keep(get(5, 10))).to.equal(null);
    kept.answered(2);
    expect(all.bytes).to.equal(192 * KIB);
    kept.close();
    expect(all.bytes).to.equal(0);
  });

  it("a watch's key counts until the watch ends, and a watch beyond the limit gets TOO_LARGE", async () => {
    const cluster = await startCluster({
      nodes: 1,
      settings: { maxKeptBytes: "8MiB", maxFrameBytes: "2MiB" },
    });
    const client = await cluster.connect();
    const keptBytes = (): Promise<number> => metricOf(cluster.endpoint("n1"), "raftkv_kept_bytes");
    const key = "k".repeat(64 * KIB);
    for (let count = 0; count < 64; count += 1) await client.watch(key).started;
    expect(await keptBytes()).to.equal(4096 * KIB);
    const refusal: unknown = await client.watch(key).started.catch((error: unknown) => error);
    expect(refusal).to.have.property("code", "TOO_LARGE");
    await client.close();
    await until("nothing is kept", async () => (await keptBytes()) === 0);
  });
});
