// Parses S3's XML responses. The minio library's parser is not used, because it takes tens of milliseconds for a page
// of a listing (B16), and accepts one that is cut short.
import type { Listed } from "../location.js";
import { bodyOf } from "./requests.js";

const ENTITIES: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

/** Returns the text of the first element `tag` with its entities decoded, or "" if there is none. */
function textOf(xml: string, tag: string): string {
  const at = xml.indexOf(`<${tag}>`);
  if (at === -1) return "";
  return xml
    .slice(at + tag.length + 2, xml.indexOf("<", at + 1))
    .replaceAll(/&(?:#(\w+)|(\w+));/g, (_, code?: string, name: string = "") =>
      code === undefined ? (ENTITIES[name] ?? "") : String.fromCodePoint(Number(`0${code}`)),
    );
}

/** Returns a response's body. Throws if the body is an error, which S3 may send even after a success status. */
export async function successOf(response: AsyncIterable<Buffer>): Promise<Buffer> {
  const body = await bodyOf(response);
  const head = body.toString("utf8", 0, 4096);
  if (!/^\s*(?:<\?xml[^>]*>\s*)?<Error[\s>]/.test(head)) return body;
  throw Object.assign(new Error(textOf(head, "Message")), { code: textOf(head, "Code") });
}

/** Parses an answer to ListObjectsV2. `next` is null on the last page. */
export function pageOf(xml: string, prefix: string): { items: Listed[]; next: string | null } {
  if (!/<\/ListBucketResult>\s*$/.test(xml)) throw new Error("the answer is not a whole listing");
  const items = [...xml.matchAll(/<(Contents|CommonPrefixes)>.*?<\/\1>/gs)].map(([item, kind]) => {
    const key = textOf(item, kind === "Contents" ? "Key" : "Prefix");
    const size = textOf(item, "Size");
    // The copy keeps a name from holding the whole answer in memory.
    const name = Buffer.from(key.slice(prefix.length).replace(/\/$/, "")).toString();
    return { name, bytes: size === "" ? null : Number(size) };
  });
  return { items, next: textOf(xml, "IsTruncated") === "true" ? textOf(xml, "NextContinuationToken") : null };
}
