import { UsageError } from "./options.js";
import type { Option } from "./options.js";

/** The value is null, or the text `K/N` that `shareOf` takes. */
export const SHARE_OPTION: Option<string | null> = {
  placeholder: "K/N",
  about: "only the K-th of N shares, with K from 1",
  read(texts, flag) {
    const text = texts.at(-1);
    if (text === undefined) return null;
    const [, which, count] = /^([1-9]\d*)\/(\d+)$/.exec(text) ?? [];
    if (Number(which) <= Number(count)) return text;
    throw new UsageError(`${flag} is "${text}", but must be K/N, with K from 1 to N`);
  },
};

/** Neighbours in a list cost about the same, so they are dealt out in turn. */
export function shareOf<T>(all: readonly T[], share: string | null): T[] {
  const [which = 1, count = 1] = share?.split("/").map(Number) ?? [];
  return all.filter((_, at) => at % count === which - 1);
}
