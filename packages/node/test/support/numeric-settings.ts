import type { NumericSetting } from "../../dist/settings/numeric/numeric-setting.js";

/** Returns the word for a setting's default if the range excludes that number, and otherwise undefined. */
export function wordForDefault(knob: NumericSetting): string | undefined {
  return knob.default < knob.min ? knob.zero : undefined;
}
