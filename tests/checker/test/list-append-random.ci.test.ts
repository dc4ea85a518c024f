// `torn` is the chance that a transaction's step runs by itself, as in a store without isolation.

import { assert } from "chai";
import { checkListAppend, formatHistory } from "@raftkv/checker";
import { Random, byTier, seed as firstSeed } from "@raftkv/kit";
import { generateTransactions, isStrictSerializable, tamperWithRead } from "./support/transactions.js";

const HISTORIES = Number(process.env["RAFTKV_HISTORIES"] ?? 1_000);

describe("checkListAppend, compared with a brute-force search of every order", () => {
  const begin = firstSeed();
  const cases = [
    { name: "one list", keys: 1, stepsMax: 2, torn: 0 },
    { name: "three lists", keys: 3, stepsMax: 4, torn: 0 },
    { name: "torn transactions", keys: 2, stepsMax: 4, torn: 0.7 },
    { name: "torn transactions over four lists", keys: 4, stepsMax: 5, torn: 0.5 },
  ];
  for (const { name, ...kind } of cases) {
    it(`agrees on ${HISTORIES} random histories: ${name} (seeds from ${begin})`, () => {
      const verdicts = { good: 0, bad: 0 };
      for (let seed = begin; seed < begin + HISTORIES; seed += 1) {
        const random = new Random(seed);
        const shape = {
          ...kind,
          transactions: 2 + random.below(5),
          processes: 2 + random.below(4),
          unknown: random.pick([0, 0.2, 0.5]),
          fail: 0.1,
        };
        let history = generateTransactions(random, shape);
        if (random.chance(0.6)) history = tamperWithRead(random, history);
        const expected = isStrictSerializable(history);
        const { ok, findings } = checkListAppend(history);
        const reasons = findings.map(({ anomaly, reason }) => `${anomaly}: ${reason}\n`).join("");
        assert.equal(ok, expected, `${formatHistory(history)}${reasons}seed ${seed}`);
        verdicts[expected ? "good" : "bad"] += 1;
      }
      assert.isAbove(verdicts.good, HISTORIES / 20, "too few good histories");
      assert.isAbove(verdicts.bad, HISTORIES / 20, "too few bad histories");
    });
  }
});

describe("checkListAppend on large histories", () => {
  const seed = firstSeed();
  const shape = {
    transactions: byTier(4_000, 20_000),
    processes: 20,
    keys: 200,
    stepsMax: 4,
    unknown: 0.05,
    fail: 0.02,
    torn: 0,
  };

  it(`accepts a correct history (seed ${seed})`, () => {
    const { findings, ok, reads } = checkListAppend(generateTransactions(new Random(seed), shape));
    const message = `${findings[0]?.anomaly}: ${findings[0]?.reason}\nseed ${seed}`;
    assert.isTrue(ok, message);
    assert.isAbove(reads, shape.transactions / 2);
  });

  it(`refuses torn transactions, with many findings of at most four of them (seed ${seed})`, () => {
    // A tear shows only if another transaction meets it twice. With 200 keys, some histories stay serializable.
    const history = generateTransactions(new Random(seed), { ...shape, keys: 50, torn: 0.5 });
    const { findings, ok } = checkListAppend(history);
    assert.isFalse(ok);
    assert.isAtLeast(findings.filter(({ transactions }) => transactions.length <= 4).length, 10);
  });
});
