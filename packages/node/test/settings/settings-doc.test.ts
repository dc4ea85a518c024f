import { readFileSync } from "node:fs";
import { expect } from "chai";
import { NUMERIC_SETTINGS, SETTINGS, environmentNameOf, flagOf, keyOf } from "@raftkv/node";
import type { NumericSetting, Setting } from "@raftkv/node";
import { wordForDefault } from "../support/numeric-settings.js";

const UNITS = [
  { bytes: 2 ** 30, name: "GiB" },
  { bytes: 2 ** 20, name: "MiB" },
  { bytes: 2 ** 10, name: "KiB" },
] as const;

function shown(knob: NumericSetting, value: number): string {
  const unit =
    knob.unit === "bytes" && value > 0 ? UNITS.find(({ bytes }) => value % bytes === 0) : undefined;
  return unit === undefined ? String(value) : `${value / unit.bytes}${unit.name}`;
}

describe("docs/reference/settings.md", () => {
  const text = readFileSync(new URL("../../../../docs/reference/settings.md", import.meta.url), "utf8");
  const rows = text.split("\n").filter((line) => line.startsWith("| `--"));
  const shortTable = text.split("### Settings for tests")[1]?.split("\n## ")[0] ?? "";
  const forTests: string[] = shortTable.match(/(?<=`)--(?!help)[\w-]+/g) ?? [];
  const names = [...Object.keys(SETTINGS), ...Object.keys(NUMERIC_SETTINGS)];

  for (const [name, knob] of Object.entries(NUMERIC_SETTINGS) as [string, NumericSetting][]) {
    if (forTests.includes(flagOf(name))) continue;
    it(`gives the default and the range of ${flagOf(name)} (C7)`, () => {
      // Giving this setting its default value makes that a hard limit, so the page must not offer it as the default.
      const isUnset = name === "snapshotBytesPerSecond";
      const usual = isUnset ? "unset" : (wordForDefault(knob) ?? shown(knob, knob.default));
      const values = `${usual} (${shown(knob, knob.min)}–${shown(knob, knob.max)})`;
      expect(rows).to.include(`| \`${flagOf(name)}\` | ${values} | ${knob.description} |`);
    });
  }

  for (const [name, setting] of Object.entries(SETTINGS) as [string, Setting][]) {
    it(`gives the default of ${flagOf(name)}`, () => {
      const isBlank = setting.default === (setting.kind === "switch" ? "false" : null);
      const fallback = isBlank ? "" : `\`${setting.default}\``;
      expect(rows).to.include(`| \`${flagOf(name)}\` | ${fallback} | ${setting.description} |`);
    });
  }

  it("lists each setting once, and no others", () => {
    expect([...rows.map((row) => row.split("`")[1]), ...forTests]).to.have.members(names.map(flagOf));
  });

  it("has a naming rule that holds for every setting but FSM_SYNC_MODE", () => {
    for (const name of names) {
      const key = flagOf(name).slice(2);
      const variable = key.replaceAll("-", "_").toUpperCase();
      expect(keyOf(name)).to.equal(key);
      expect(environmentNameOf(name)).to.equal(
        variable === "FSM_SYNC_MODE" ? variable : `RAFTKV_${variable}`,
      );
    }
  });
});
