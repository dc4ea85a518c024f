/** A build's public interface, as a set of words for each subject. For example, a class has its member names. */
export class Facts {
  readonly #words = new Map<string, Set<string>>();

  /** Parses lines of the form that `missingIn` returns. A subject may have several. */
  static parse(text: string): Facts {
    const facts = new Facts();
    for (const line of text.split(/\r?\n/).filter((one) => one !== "")) {
      const colon = line.indexOf(": ");
      if (colon < 0) throw new Error(`a line of facts needs a colon behind its subject: ${line}`);
      facts.add(line.slice(0, colon), line.slice(colon + 2).split(" "));
    }
    return facts;
  }

  get size(): number {
    return [...this.#words.values()].reduce((sum, words) => sum + words.size, 0);
  }

  add(subject: string, words: Iterable<string>): void {
    for (const word of words) {
      const known = this.#words.get(subject) ?? new Set();
      this.#words.set(subject, known.add(word.replaceAll(" ", "%20")));
    }
  }

  /** Returns the facts that `other` lacks, one line per subject. Additional facts in `other` are ignored. */
  missingIn(other: Facts): string[] {
    return [...this.#words].flatMap(([subject, words]) => {
      const missing = [...words].filter((word) => other.#words.get(subject)?.has(word) !== true);
      return missing.length === 0 ? [] : `${subject}: ${missing.sort().join(" ")}`;
    });
  }
}

/** Returns the paths of all fields in a JSON value, such as `.members[].name`. */
export function fieldsOf(value: unknown, path = ""): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => fieldsOf(item, `${path}[]`));
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([name, inner]) => [
    `${path}.${name}`,
    ...fieldsOf(inner, `${path}.${name}`),
  ]);
}
