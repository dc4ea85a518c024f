// The target is parsed here, because `URL` would remove `..` from a key, and replace bytes that are not UTF-8.
import { millisecondsOf } from "../../base/duration.js";
import { invalid } from "./replies.js";

export const KV_PATH = /^\/kv(?:\/([^?]*))?(?:\?(.*))?$/s;

/** The key and the parameters of a request to `/kv/KEY`. */
export class Target {
  readonly key: Buffer;
  readonly parameters = new Map<string, Buffer>();

  constructor(url: string) {
    const [, path = "", query = ""] = KV_PATH.exec(url) ?? [];
    this.key = percentDecoded(path);
    for (const [, name = "", value = ""] of query.matchAll(/(?=[^&])([^&=]*)=?([^&]*)/g)) {
      if (this.parameters.has(name)) throw invalid(`the parameter ${JSON.stringify(name)} is given twice`);
      this.parameters.set(name, percentDecoded(value.replaceAll("+", " ")));
    }
  }

  /** Refuses all other parameters, because a mistyped one would silently change what the request does. */
  allow(...names: string[]): void {
    const unknown = [...this.parameters.keys()].find((name) => !names.includes(name));
    if (unknown === undefined) return;
    const known = names.join(", ") || "none";
    throw invalid(`this request has no parameter ${JSON.stringify(unknown)}: it takes ${known}`);
  }

  text(name: string): string | undefined {
    return this.parameters.get(name)?.toString();
  }

  /** A bare number means seconds. Returns NaN for a text that is no time. */
  milliseconds(name: string): number | undefined {
    const text = this.text(name);
    return text === undefined ? undefined : millisecondsOf(/^[\d.]+$/.test(text) ? `${text}s` : text);
  }

  count(name: string): number | undefined {
    const text = this.text(name);
    if (text === undefined) return undefined;
    if (/^[1-9]\d*$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
    throw invalid(`${name} is ${JSON.stringify(text)}, but must be a whole number above 0`);
  }
}

function percentDecoded(text: string): Buffer {
  if (/%(?![\da-f]{2})/i.test(text)) throw invalid("the address has a lone %: write it as %25");
  const byteOf = (escape: string): string => String.fromCharCode(Number.parseInt(escape.slice(1), 16));
  return Buffer.from(text.replaceAll(/%../g, byteOf), "latin1");
}

export function percentEncoded(bytes: Uint8Array): string {
  const escape = (byte: string): string => `%${Buffer.from(byte, "latin1").toString("hex").toUpperCase()}`;
  return Buffer.from(bytes)
    .toString("latin1")
    .replaceAll(/[^\w.~-]/g, escape);
}
