import { HttpError, badRequest } from "../errors.js";

const PATH_BYTES_MAX = 1024;

/**
 * Splits a request's target into the stream's path and the query. A path that another program could read differently is
 * rejected and not normalized, so `authorize` can rely on a prefix of the path.
 */
export function parseTarget(
  target: string,
  basePath: string,
): { readonly path: string; readonly query: URLSearchParams } {
  const [encoded = ""] = target.split("?", 1);
  if (!encoded.startsWith(basePath) || encoded === basePath)
    throw new HttpError(404, "NO_STREAM_PATH", `the URL of a stream is ${basePath} followed by its path`);
  const path = encoded.slice(basePath.length).split("/").map(decodeSegment).join("/");
  if (Buffer.byteLength(path) > PATH_BYTES_MAX)
    throw new HttpError(414, "TOO_LARGE", `a stream's path can have at most ${PATH_BYTES_MAX} bytes`);
  return { path, query: new URLSearchParams(target.slice(encoded.length)) };
}

function decodeSegment(encoded: string): string {
  if (/[^!-~]|#/.test(encoded)) throw badRequest("the path has a character that must be percent-encoded");
  let segment: string;
  try {
    segment = decodeURIComponent(encoded);
  } catch {
    throw badRequest("the path is not percent-encoded UTF-8");
  }
  if (/^\.{0,2}$/.test(segment)) throw badRequest('a segment of the path is empty, "." or ".."');
  if (/[/\\\p{Cc}]/u.test(segment))
    throw badRequest("a segment of the path contains a slash, a backslash or a control character");
  return segment;
}
