// A text field turns every line end into LF, so the page keeps the real ones itself.
export const LINE_END = /\r\n?|\n/g;

export function endsIn(text: string): string[] {
  return text.match(LINE_END) ?? [];
}

/**
 * Returns a field's text after an edit, with its real line ends. An edit ends at the caret, so the lines after it keep
 * their ends. Before it come the pasted ends, and before those the old ones, and `lineEnd` for each that was typed.
 */
export function withLineEnds(
  { selectionEnd, value }: HTMLTextAreaElement,
  { lineEnd, text }: { readonly text: string; readonly lineEnd: string },
  pasted: string,
): string {
  const old = endsIn(text);
  const after = old.splice(Math.max(0, old.length - endsIn(value.slice(selectionEnd)).length));
  const last = [...endsIn(pasted), ...after];
  const firstCount = endsIn(value).length - last.length;
  let at = -1;
  return value.replace(/\n/g, () => ((at += 1) < firstCount ? old[at] : last[at - firstCount]) ?? lineEnd);
}
