import { assert } from "chai";
import { collectNotices } from "./notices.js";

describe("the notices of a run", () => {
  it("take the warning about an outage, and leave that about a limit to be printed", () => {
    const outage = "a watch has failed for 10 s, and keeps trying: UNAVAILABLE: no leader";
    const limit = "a write keeps trying: too many sessions";
    const notices: string[] = [];
    const printed: string[] = [];
    const printers = process.listeners("warning");
    process.removeAllListeners("warning").on("warning", ({ message }) => printed.push(message));
    collectNotices(notices);
    for (const text of [outage, limit])
      process.emit("warning", Object.assign(new Error(text), { code: "RAFTKV_STILL_TRYING" }));
    process.removeAllListeners("warning");
    for (const print of printers) process.on("warning", print);
    assert.deepEqual({ notices, printed }, { notices: [outage], printed: [limit] });
  });
});
