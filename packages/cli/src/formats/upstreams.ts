const ADDRESS = /^(?:https?:\/\/)?((?:[\w.-]+|\[[\da-f:.]+\]):[1-9]\d{0,4})\/?$/i;
/** nginx refuses an upstream without servers, and would go on with the old ones. */
const NO_SERVER = "server 127.0.0.1:1 down;\n";

/**
 * Writes addresses as the contents of nginx's `upstream` block. Any other value is left out, so that one registration
 * can neither add directives nor hold up the others.
 */
export function upstreamsText(
  values: ReadonlyMap<string, string>,
  onLeftOut: (name: string) => void,
): string {
  const lines = new Set<string>();
  for (const [name, value] of values) {
    const [, address] = ADDRESS.exec(value.trim()) ?? [];
    if (address === undefined || Number(address.split(":").at(-1)) > 65_535) onLeftOut(name);
    else lines.add(`server ${address};\n`);
  }
  return lines.size === 0 ? NO_SERVER : [...lines].join("");
}
