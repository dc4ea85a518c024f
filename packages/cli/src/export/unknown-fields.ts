import type { Fields } from "./line-fields.js";

/** A file of another program would fill the screen. */
const NAMED_MAX = 20;

/** Tells of fields that an import does not use, once for each name. It cannot refuse them, since 0.1.0 and 0.2.0 take such files. */
export class UnknownFields {
  readonly #warn: (text: string) => void;
  readonly #told = new Set<string>();

  constructor(warn: (text: string) => void) {
    this.#warn = warn;
  }

  check(fields: Fields, known: readonly string[], line: number): void {
    for (const name in fields) {
      if (known.includes(name) || this.#told.has(name) || this.#told.size > NAMED_MAX) continue;
      this.#told.add(name);
      const ignored = `line ${line} has the field ${JSON.stringify(name)}, which is ignored here and in later lines`;
      if (this.#told.size > NAMED_MAX) this.#warn(`further fields are ignored from line ${line} on`);
      else this.#warn(`${ignored}: such a line takes ${known.join(", ")}`);
    }
  }
}
