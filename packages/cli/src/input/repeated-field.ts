/** Returns the index just past the JSON string that opens at `start`. */
function endOfString(json: string, start: number): number {
  for (let at = json.indexOf('"', start + 1); ; at = json.indexOf('"', at + 1)) {
    let backslashes = 0;
    while (json[at - 1 - backslashes] === "\\") backslashes += 1;
    if (backslashes % 2 === 0) return at + 1;
  }
}

/** Returns a field name that occurs twice in one object of valid JSON, or null. `JSON.parse` would not notice it. */
export function repeatedField(json: string): string | null {
  const objects: Set<string>[] = [];
  let lastString = "";
  for (let at = 0; at < json.length; at += 1) {
    const character = json[at];
    if (character === "{") objects.push(new Set());
    else if (character === "}") objects.pop();
    else if (character === '"') {
      const end = endOfString(json, at);
      lastString = json.slice(at, end);
      at = end - 1;
    } else if (character === ":") {
      const name = JSON.parse(lastString) as string;
      const names = objects.at(-1);
      if (names?.has(name) === true) return name;
      names?.add(name);
    }
  }
  return null;
}
