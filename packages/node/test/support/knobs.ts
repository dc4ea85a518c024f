import type { Knob } from "../../dist/settings/knobs/knob.js";

/** Returns the word for a knob's default if the range excludes that number, and otherwise undefined. */
export function wordForDefault(knob: Knob): string | undefined {
  return knob.default < knob.min ? knob.zero : undefined;
}
