import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import type { IncomingMessage, ServerResponse } from "node:http";
import { extname } from "node:path";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { GUARD_HEADERS, Refusal } from "./replies.js";

const TYPES: Readonly<Record<string, string>> = {
  ".css": "text/css",
  ".html": "text/html",
  ".js": "text/javascript",
  ".svg": "image/svg+xml",
  ".txt": "text/plain",
};

interface PageFile {
  readonly plain: Buffer;
  readonly compressed: Buffer;
  readonly tag: string;
}

/** The files of the page. They are read at the start (C31), and unpacked only on the first request. */
export class PageFiles {
  readonly #packed = readPacked();
  #files: Map<string, PageFile> | null = null;

  constructor() {
    // A program that was shipped without the page still starts, and a request reports the error.
    this.#packed.catch(() => undefined);
  }

  async send({ headers, method }: IncomingMessage, response: ServerResponse, name: string): Promise<void> {
    const file = (this.#files ??= await unpack(await this.#packed)).get(name);
    if (file === undefined || (method !== "GET" && method !== "HEAD"))
      throw new Refusal("NOT_FOUND", "the console has no such page");
    // The browser checks the tag on every visit, so it never runs the page of an earlier version against this node.
    // The icon is exempt, because Chromium would ask for it again at every change of the view.
    const caching = {
      ...GUARD_HEADERS,
      "cache-control": name === "icon.svg" ? "max-age=86400" : "no-cache",
      etag: file.tag,
      vary: "accept-encoding",
    };
    if (headers["if-none-match"] === file.tag) return void response.writeHead(304, caching).end();
    const isCompressed = /\bgzip\b/.test(String(headers["accept-encoding"]));
    const body = isCompressed ? file.compressed : file.plain;
    response.writeHead(200, {
      ...caching,
      ...(isCompressed ? { "content-encoding": "gzip" } : {}),
      "content-length": body.length,
      "content-type": `${TYPES[extname(name)]}; charset=utf-8`,
    });
    response.end(body);
  }
}

async function readPacked(): Promise<Buffer> {
  return await readFile(new URL("page.json", import.meta.url));
}

async function unpack(json: Buffer): Promise<Map<string, PageFile>> {
  const files = new Map<string, PageFile>();
  for (const [name, text] of Object.entries(JSON.parse(String(json)) as Record<string, string>)) {
    const plain = Buffer.from(text);
    const tag = `W/"${createHash("sha256").update(plain).digest("base64url")}"`;
    files.set(name, { plain, compressed: await promisify(gzip)(plain), tag });
  }
  return files;
}
