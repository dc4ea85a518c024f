import type { Responder } from "../exchange.js";

/** Serves one request of a server that uses the Fetch API's Request and Response. */
export async function serveFetch(responder: Responder, request: Request): Promise<Response> {
  const { host, pathname, protocol, search } = new URL(request.url);
  const gone = new AbortController();
  if (request.signal.aborted) gone.abort();
  request.signal.addEventListener("abort", () => gone.abort(), { once: true });
  const { body, headers, status } = await responder.respond({
    original: request,
    method: request.method,
    target: pathname + search,
    // Some frameworks put their own listening address into the URL, so the Host header comes first.
    origin: `${protocol}//${request.headers.get("host") ?? host}`,
    signal: gone.signal,
    header: (name) => request.headers.get(name),
    body: () => (request.bodyUsed ? null : (request.body?.values({ preventCancel: true }) ?? [])),
  });
  const isWhole = body === null || body instanceof Uint8Array;
  return new Response(isWhole ? body : toReadable(body, gone, responder.stallMs), { status, headers });
}

/** The stream asks for a chunk only when its reader does, and fails if the reader stops asking for `stallMs`. */
function toReadable(
  chunks: AsyncGenerator<Uint8Array, void, undefined>,
  gone: AbortController,
  stallMs: number,
): ReadableStream<Uint8Array> {
  let stall: NodeJS.Timeout | undefined;
  let isCancelled = false;
  return new ReadableStream<Uint8Array>({
    async pull(controller) {
      clearTimeout(stall);
      const next = await chunks.next();
      if (isCancelled) return;
      if (next.done === true) return controller.close();
      stall = setTimeout(() => controller.error(new Error("the reader has stalled")), stallMs).unref();
      controller.enqueue(next.value);
    },
    cancel() {
      isCancelled = true;
      clearTimeout(stall);
      gone.abort();
    },
  });
}
