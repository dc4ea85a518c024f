/** Matches a first character that looks like a space or like nothing, but sorts after all of ASCII. */
export const INVISIBLE_START = /^(?!\p{ASCII})[\p{White_Space}\p{Default_Ignorable_Code_Point}\p{Cf}\u2800]/u;

/** Node.js 20 has this method, but the ES2023 type definitions lack it. */
type WellFormedness = string & { isWellFormed(): boolean };

/** Checks for a lone surrogate. UTF-8 would encode it as U+FFFD, which would make different keys equal. */
export function hasLoneSurrogate(text: string): boolean {
  return !(text as WellFormedness).isWellFormed();
}

export function describeLoneSurrogate(text: string): string {
  const [half = ""] = /\p{Surrogate}/u.exec(text) ?? [];
  return `half of a surrogate pair, \\u${half.charCodeAt(0).toString(16)}`;
}
