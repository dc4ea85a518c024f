/** Encodes a name as the state machine stores it, with one character per UTF-8 byte. */
export function storedName(name: string): string {
  return Buffer.from(name).toString("latin1");
}

export function shownName(stored: string): string {
  return Buffer.from(stored, "latin1").toString();
}

export function quoted(text: Uint8Array | string): string {
  return JSON.stringify(typeof text === "string" ? text : Buffer.from(text).toString());
}
