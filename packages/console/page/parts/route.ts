// The address of a view is `#/VIEW?name=value`. It lies in the fragment, so keys reach no proxy's log.
import { useEffect, useState } from "preact/hooks";

/** Each value is a byte string. */
export type Params = Readonly<Record<string, string | undefined>>;

export function hrefOf(view: string, params: Params = {}): string {
  const escape = (byte: string): string =>
    `%${byte.charCodeAt(0).toString(16).padStart(2, "0").toUpperCase()}`;
  const pairs = Object.entries(params).flatMap(([name, value = ""]) =>
    value === "" ? [] : [`${name}=${value.replace(/[^\w.~/:-]/g, escape)}`],
  );
  return `#/${view}${pairs.length === 0 ? "" : `?${pairs.join("&")}`}`;
}

export function go(view: string, params: Params): void {
  location.hash = hrefOf(view, params);
}

export function useRoute(): { readonly view: string; readonly params: Params } {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => addEventListener("hashchange", () => setHash(location.hash)), []);
  const [, view = "", query = ""] = /^#?\/?([^?]*)\??(.*)$/s.exec(hash) ?? [];
  const unescape = (_: string, hex: string): string => String.fromCharCode(parseInt(hex, 16));
  const pairs = [...query.matchAll(/([^&=]+)=([^&]+)/g)].map(([, name, value = ""]) => [
    name,
    value.replace(/%([0-9a-f]{2})/gi, unescape),
  ]);
  return { view, params: Object.fromEntries(pairs) as Params };
}

/** Reads a number from the address. Anything else counts as 0. */
export function countIn(text: string | undefined): number {
  return /^\d{1,16}$/.test(text ?? "") ? Number(text) : 0;
}
