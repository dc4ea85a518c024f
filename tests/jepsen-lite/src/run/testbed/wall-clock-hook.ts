// A node process imports this file first (--import). It shifts `Date.now` by the milliseconds stored in a file.
import { readFileSync } from "node:fs";

const READ_EVERY_MS = 20;

const file = process.env["RAFTKV_TEST_CLOCK_FILE"];
if (file === undefined) throw new Error("RAFTKV_TEST_CLOCK_FILE names the file with the clock's error");
const trueNow = Date.now.bind(Date);
let last = { readAtMs: -Infinity, errorMs: 0 };

Date.now = (): number => {
  const nowMs = trueNow();
  if (nowMs - last.readAtMs >= READ_EVERY_MS)
    last = { readAtMs: nowMs, errorMs: Number(readFileSync(file, "utf8")) };
  return nowMs + last.errorMs;
};
