import { PassThrough } from "node:stream";
import { standIn } from "@raftkv/kit";
import { expect } from "chai";
import type { Context } from "@raftkv/base/command";
import { newPassword } from "../../dist/input/password.js";

/** Types the same bytes at every question. */
function typing(bytes: Buffer): Promise<string> {
  const input = Object.assign(new PassThrough(), { isTTY: true });
  const write = (text: string): void => {
    if (text.endsWith(": ")) setImmediate(() => input.write(Buffer.concat([bytes, Buffer.from("\r")])));
  };
  return newPassword(standIn({ input, err: { write } }) satisfies Context, "ann", undefined);
}

describe("a new password that is typed", () => {
  it("is taken as it is", async () => {
    expect(await typing(Buffer.from(" cafe\u0301 "))).to.equal(" cafe\u0301 ");
  });

  it("is refused if the terminal sends something else than UTF-8", async () => {
    const failure = await typing(Buffer.from("café noir", "latin1")).catch((error: unknown) => error);
    expect(String(failure)).to.contain("does not send UTF-8");
  });
});
