import { headerField } from "./header-field.js";
import type { HeaderField } from "./header-field.js";

const ROWS = `
  :authority :method=GET :method=POST :path=/ :path=/index.html :scheme=http :scheme=https :status=200 :status=204 :status=206
  :status=304 :status=400 :status=404 :status=500 accept-charset accept-encoding=gzip,_deflate accept-language accept-ranges accept
  access-control-allow-origin age allow authorization cache-control content-disposition content-encoding content-language
  content-length content-location content-range content-type cookie date etag expect expires from host if-match if-modified-since
  if-none-match if-range if-unmodified-since last-modified link location max-forwards proxy-authenticate proxy-authorization range
  referer refresh retry-after server set-cookie strict-transport-security transfer-encoding user-agent vary via www-authenticate`;

/** The HPACK static table (RFC 7541, appendix A), whose indexes start at 1. In `ROWS`, "_" represents a space. */
export const STATIC_TABLE: readonly HeaderField[] = ROWS.trim()
  .split(/\s+/)
  .map((row) => {
    const [name = "", value = ""] = row.split("=");
    return headerField(name, value.replace("_", " "));
  });
