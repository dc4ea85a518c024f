// Rewritten modules call this at every site. Files name the mutant, so it also reaches a child with an empty environment.
import fs, { readFileSync } from "node:fs";

const ORDER = new URL("../../order.json", import.meta.url);
const NOTES = new URL("../../notes.jsonl", import.meta.url);

// Some tests make functions of `fs` fail, so the originals are kept. `appendFileSync` would call the replaced ones.
const { closeSync, openSync, writeSync } = fs;

/** Nodes get killed, so nothing may wait in a buffer. */
function appendNote(value) {
  const file = openSync(NOTES, "a");
  try {
    writeSync(file, `${JSON.stringify(value)}\n`);
  } finally {
    closeSync(file);
  }
}

function create() {
  const { isNoting, mutant, titles } = JSON.parse(readFileSync(ORDER, "utf8"));
  const noted = new Set();
  const note = (value) => isNoting && appendNote(value);
  /** Notes that the mutant would have computed another value here. No other test can catch it. */
  const differs = (id) => {
    if (!isNoting || noted.has(id)) return;
    noted.add(id);
    note(id);
  };
  return {
    titles,
    /** The sites that follow belong to this test, or to the whole file if `title` is null. */
    begin(file, title) {
      noted.clear();
      note({ file, title, atMs: performance.now() });
    },
    isOn: (id) => id === mutant,
    condition(id, dropped, value) {
      if (Boolean(value) !== dropped) differs(id);
      return value;
    },
    bound(id, operator, left, right) {
      const isEqual = left <= right && !(left < right);
      if (!isEqual) return operator[0] === "<" ? left < right : left > right;
      differs(id);
      return (operator.length === 2) !== (id === mutant);
    },
    either(id, original, changed) {
      differs(id);
      return id === mutant ? changed : original;
    },
  };
}

export const probe = (globalThis.__probe ??= create());
