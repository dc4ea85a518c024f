import { expect } from "chai";
import { until } from "./until.js";

const failureOf = (wait: Promise<unknown>): Promise<string> => wait.then(() => "none", String);

describe("until", () => {
  it("goes on over null, false and an error, and gives what was found, even a zero", async () => {
    const looks = [() => null, () => false as const, () => JSON.parse("{") as null, () => 0];
    expect(await until("a number", () => looks.shift()?.() ?? null)).to.equal(0);
  });

  it("names what it waited for, and the last error", async () => {
    const wait = until("an answer", () => Promise.reject(new Error("refused")), { limitMs: 1 });
    expect(await failureOf(wait)).to.equal("Error: not within 1 ms: an answer (refused)");
  });

  it("ends with a failed assertion", async () => {
    const wait = until("anything", () => expect.fail("broken"));
    expect(await failureOf(wait)).to.equal("AssertionError: broken");
  });
});
