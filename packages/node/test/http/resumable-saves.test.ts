import { EventEmitter } from "node:events";
import { failure } from "@raftkv/kit";
import { nextTurn } from "@raftkv/protocol/timers";
import { expect } from "chai";
import { ResumableSaves } from "../../dist/http/resumable-saves.js";

// A "save" is the download of a snapshot over HTTP. `ResumableSaves` lets a client continue one at a byte offset after
// losing its connection. Each step given to `start` is a piece to send, an error to throw, or "drop".

class FakeResponse extends EventEmitter {
  readonly req = { socket: new EventEmitter() };
  readonly pieces: Uint8Array[] = [];
  headersSent = false;
  writableEnded = false;
  destroyed = false;
  status = 0;
  id = "";

  get text(): string {
    return Buffer.concat(this.pieces).toString();
  }

  writeHead(status: number, headers: Record<string, string>): this {
    return Object.assign(this, { status, headersSent: true, id: headers["raftkv-save-id"] ?? "" });
  }

  write(bytes: Uint8Array): boolean {
    this.pieces.push(bytes);
    return true;
  }

  end(): void {
    this.writableEnded = true;
  }

  destroy(): void {
    this.destroyed = true;
    this.emit("close");
  }
}

/** Starts a save, and returns its response once nothing more happens. At "drop", the connection is lost. */
async function start(saves: ResumableSaves, ...steps: (string | Buffer | Error)[]) {
  const response = new FakeResponse();
  void saves.send(response as never, async (take) => {
    for (const step of steps) {
      if (step instanceof Error) throw step;
      if (step === "drop") response.destroy();
      else await take(typeof step === "string" ? Buffer.from(step) : step);
    }
    return null;
  });
  await nextTurn();
  return response;
}
async function resume(saves: ResumableSaves, id: string, from: number) {
  const response = new FakeResponse();
  const isResumed = saves.resume(id, from, response as never);
  await nextTurn();
  return isResumed ? response : null;
}

describe("ResumableSaves", () => {
  let saves: ResumableSaves;
  beforeEach(() => {
    saves = new ResumableSaves(10_000);
  });

  it("continues an interrupted save at any byte that it has produced", async () => {
    // The save pauses after "cd", the first piece that it cannot send, so it has produced four bytes.
    for (let from = 0; from <= 4; from += 1) {
      const { id, text } = await start(saves, "ab", "drop", "cd", "ef");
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
    const [older, newer] = [await start(saves, "ab"), await start(saves, "cd")];
    expect(await resume(saves, older.id, 1)).to.equal(null);
    expect((await resume(saves, newer.id, 1))?.text).to.equal("d");
    for (const response of [older, newer])
      expect(response).to.include({ status: 200, writableEnded: true, destroyed: false });
  });

  it("keeps the last 16 MiB", async () => {
    const { id } = await start(saves, "a", "b", ...Array<Buffer>(256).fill(Buffer.alloc(64 * 1024)));
    expect(await resume(saves, id, 1)).to.equal(null);
    expect((await resume(saves, id, 2))?.pieces.length).to.equal(256);
  });

  it("makes room only by ending an interrupted save", async () => {
    await start(saves, "ended");
    void saves.send(new FakeResponse() as never, async (take) => {
      await take(Buffer.from("running"));
      return new Promise(() => {});
    });
    expect(await saves.makeRoom()).to.equal(false);
    const { id } = await start(saves, "ab", "drop", "cd");
    expect(await saves.makeRoom()).to.equal(true);
    expect(await resume(saves, id, 2)).to.equal(null);
  });

  it("leaves a refusal or failure to the caller before the first piece, and aborts the response after it", async () => {
    const error = new Error("unreadable");
    expect(await saves.send(new FakeResponse() as never, async () => "busy")).to.equal("busy");
    expect(await failure(saves.send(new FakeResponse() as never, () => Promise.reject(error)))).to.equal(
      error,
    );
    expect(await start(saves, "ab", error)).to.include({ destroyed: true, writableEnded: false });
  });
});
