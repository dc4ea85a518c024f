import type { Fields } from "./line-fields.js";

/** The warnings are capped, so that a file from another program does not flood the terminal. */
const NAMED_MAX = 20;

/** Warns once about each unknown field. It is not an error, because raftkv 0.1.0 and 0.2.0 accept unknown fields. */
export class UnknownFields {
  readonly #warn: (text: string) => void;
  readonly #warned = new Set<string>();

  constructor(warn: (text: string) => void) {
    this.#warn = warn;
  }

  check(fields: Fields, known: readonly string[], line: number): void {
    for (const name in fields) {
      if (known.includes(name) || this.#warned.has(name) || this.#warned.size > NAMED_MAX) continue;
      this.#warned.add(name);
      const ignored = `line ${line} has the field ${JSON.stringify(name)}, which is ignored here and in later lines`;
      if (this.#warned.size > NAMED_MAX) this.#warn(`further fields are ignored from line ${line} on`);
      else this.#warn(`${ignored}: the known fields are ${known.join(", ")}`);
    }
  }
}
