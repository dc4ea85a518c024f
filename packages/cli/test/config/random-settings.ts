import type { Random } from "@raftkv/kit";

const PIECES = [
  ...'a B 0 007 1.10 1e3 -0 true False null ~ no [] [1,2] [1.0] {} {"a":1} , \' " ` # $ $HOME $(id) \\ \\n'.split(
    " ",
  ),
  ..."= : - --- ? * & ! % @ | > << / . ü 😀 __proto__".split(" "),
  ..." |: | #|\t|\n|\r|\r\n|\0|\x1a|\x7f|\x85|\u00a0|\u2028|\ufeff".split("|"),
];

export function randomText(random: Random, pieces: readonly string[] = PIECES): string {
  return Array.from({ length: random.below(4) }, () => random.pick(pieces)).join("");
}

/** Returns awkward settings. Unless they are `flat`, their names are awkward too, and often the folders of others. */
export function randomSettings(random: Random, count: number, flat: boolean): Map<string, string> {
  const name = (): string =>
    flat
      ? `K${random.below(2 * count)}`
      : randomText(random, random.below(2) === 0 ? PIECES : ["a", "/", "a/"]) || "a";
  return new Map(Array.from({ length: count }, () => [name(), randomText(random)]));
}
