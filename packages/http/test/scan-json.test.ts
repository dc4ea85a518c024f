import { Random, seed } from "@raftkv/kit";
import { expect } from "chai";
import { splitMessages } from "../dist/protocol/messages.js";

const SCALARS = ["0", "-1.5e+3", "true", "null", '""', '"a,]\\"\\\\"', '"\\u00fcü"'];
const STRAY = [...Array.from('[]{},:"\\ \n\t\u0001\u00a0\ufeff0-.eu'), ""];

function randomJson(random: Random, depth: number): string {
  const kind = depth === 0 ? 0 : random.below(3);
  if (kind === 0) return random.pick(SCALARS);
  const parts = Array.from({ length: random.below(4) }, () => ` ${randomJson(random, depth - 1)}\n`);
  return kind === 1 ? `[${parts.join()}]` : `{${parts.map((part) => `"k" :${part}`).join()} }`;
}

function outcomeOf(split: () => unknown[]): unknown {
  try {
    return split();
  } catch {
    return "invalid";
  }
}

const messagesOf = (text: string): string[] =>
  splitMessages(Buffer.from(text), "application/json", 100).map((bytes) => Buffer.from(bytes).toString());

describe("splitMessages, for a JSON body", () => {
  it("agrees with JSON.parse on random texts with up to one wrong character @long", () => {
    const random = new Random(seed());
    for (let round = 0; round < 20_000; round += 1) {
      const valid = randomJson(random, 3);
      const at = random.below(valid.length + 1);
      const text = ` ${valid.slice(0, at)}${random.pick(STRAY)}${valid.slice(at + random.below(2))}`;
      const found = outcomeOf(() => messagesOf(text).map((message) => JSON.parse(message) as unknown));
      expect(found, text).to.deep.equal(outcomeOf(() => [JSON.parse(text) as unknown].flat()));
      if (found === "invalid") expect(() => messagesOf(text), text).to.throw("not valid JSON");
    }
  });

  it("handles deep nesting without JSON.parse, which would block the server", () => {
    const deep = "[".repeat(500_000) + "]".repeat(500_000);
    const { parse } = JSON;
    JSON.parse = () => expect.fail("the body was parsed");
    try {
      expect(messagesOf(`[ ${deep} , 1 ]`)).to.deep.equal([deep, "1"]);
    } finally {
      JSON.parse = parse;
    }
  });
});
