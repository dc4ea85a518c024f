import { readFileSync } from "node:fs";
import { expect } from "chai";

const read = (path: string): string => readFileSync(new URL(`../../../../${path}`, import.meta.url), "utf8");

describe("contrib/prometheus/alerts.yaml", () => {
  const expressions = read("contrib/prometheus/alerts.yaml").match(/^ +expr: .*/gm) ?? [];

  for (const metric of [
    "raftkv_failed",
    "raftkv_store_healing",
    "raftkv_etcd_calls_total",
    "raftkv_backup_lag_seconds",
    "raftkv_backup_failing",
  ]) {
    it(`has a rule that reads ${metric}`, () => {
      expect(expressions.some((expression) => expression.includes(metric))).to.equal(true);
    });
  }

  it("uses only status names that raftkv_etcd_calls_total has as labels", () => {
    const known = read("packages/etcd/src/wire/status.ts").match(/(?<=^ {2})\w+(?=: \d+,)/gm) ?? [];
    const named = expressions.flatMap(
      (expression) => /raftkv_etcd_calls_total\{code=~?"([^"]+)"/.exec(expression)?.[1]?.split("|") ?? [],
    );
    expect(named).to.include.members(["unavailable", "deadlineExceeded"]);
    expect(known).to.include.members(named);
  });
});
