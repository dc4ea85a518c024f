import { failure } from "@raftkv/kit";
import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import { ResumableSaves } from "../../dist/http/resumable-saves.js";
import { FakeResponse } from "./fake-response.js";

// A "save" is the download of a snapshot over HTTP. `ResumableSaves` lets a client continue one at a byte offset after
// losing its connection.

const CONNECTION_LOST = Symbol("the connection is lost");

/** A step of a save is a piece to send, an error to throw, or the loss of the connection. */
type Step = string | Buffer | Error | typeof CONNECTION_LOST;

/** Starts a save, and returns its response and `id` once nothing more happens. */
async function start(saves: ResumableSaves, ...steps: Step[]) {
  const response = new FakeResponse();
  void saves.send(response, async (take) => {
    for (const step of steps) {
      if (step instanceof Error) throw step;
      if (step === CONNECTION_LOST) response.destroy();
      else await take(typeof step === "string" ? Buffer.from(step) : step);
    }
    return null;
  });
  await nextTurn();
  return Object.assign(response, { id: String(response.headers["raftkv-save-id"]) });
}

/** Returns the response that continues a save at the byte `from`, or null if that is refused. */
async function resume(saves: ResumableSaves, id: string, from: number) {
  const response = new FakeResponse();
  const isResumed = saves.resume(id, from, response);
  await nextTurn();
  return isResumed ? response : null;
}

const newSaves = () => new ResumableSaves(10_000);

describe("ResumableSaves", () => {
  it("continues an interrupted save at any byte that it has produced", async () => {
    const saves = newSaves();
    // The save pauses after "cd", the first piece that it cannot send, so it has produced four bytes.
    for (let from = 0; from <= 4; from += 1) {
      const { id, text } = await start(saves, "ab", CONNECTION_LOST, "cd", "ef");
      expect(text).to.equal("ab");
      for (const wrong of [-1, 0.5, 5]) expect(await resume(saves, id, wrong)).to.equal(null);
      expect(await resume(saves, id, from)).to.include({
        status: 206,
        text: "abcdef".slice(from),
        writableEnded: true,
      });
    }
  });

  it("keeps only the save that ended last, and never destroys an ended response", async () => {
    const saves = newSaves();
    const [older, newer] = [await start(saves, "ab"), await start(saves, "cd")];
    expect(await resume(saves, older.id, 1)).to.equal(null);
    expect((await resume(saves, newer.id, 1))?.text).to.equal("d");
    for (const response of [older, newer])
      expect(response).to.include({ status: 200, writableEnded: true, destroyed: false });
  });

  it("keeps the last 16 MiB", async () => {
    const saves = newSaves();
    const sixteenMiB = Array<Buffer>(256).fill(Buffer.alloc(64 * 1024));
    const { id } = await start(saves, "a", "b", ...sixteenMiB);
    expect(await resume(saves, id, "a".length)).to.equal(null);
    expect((await resume(saves, id, "ab".length))?.pieces.length).to.equal(sixteenMiB.length);
  });

  it("makes room only by ending an interrupted save", async () => {
    const saves = newSaves();
    await start(saves, "ended");
    void saves.send(new FakeResponse(), async (take) => {
      await take(Buffer.from("running"));
      return new Promise(() => {});
    });
    expect(await saves.makeRoom(), "with an ended and a running save").to.equal(false);

    const interrupted = await start(saves, "ab", CONNECTION_LOST, "cd");
    expect(await saves.makeRoom()).to.equal(true);
    expect(await resume(saves, interrupted.id, 2)).to.equal(null);
  });

  it("leaves a refusal or failure before the first piece to the caller", async () => {
    const saves = newSaves();
    expect(await saves.send(new FakeResponse(), async () => "busy")).to.equal("busy");
    const error = new Error("unreadable");
    const failing = saves.send(new FakeResponse(), () => Promise.reject(error));
    expect(await failure(failing)).to.equal(error);
  });

  it("aborts the response at a failure after the first piece", async () => {
    const saves = newSaves();
    const response = await start(saves, "ab", new Error("unreadable"));
    expect(response).to.include({ destroyed: true, writableEnded: false });
  });
});
