// Serves a page on which an answer appears word by word. Reload the page halfway, and the answer goes on where it was.
// Start a cluster with `npm start`, then run this in another terminal and open the address that it prints:
//
//     node examples/dist/resumable-answer.js
import { randomUUID } from "node:crypto";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "raftkv";
import { durableStreams } from "raftkv/http";

const endpoints = (
  process.argv[2] ??
  process.env["RAFTKV_ENDPOINTS"] ??
  "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403"
).split(",");
const WORDS = Array.from({ length: 60 }, (_, at) => ` word${at + 1}`);

const PAGE = `<!doctype html>
<title>A resumable answer</title>
<p id="answer"></p>
<script type="module">
  // The text and its offset are saved together, so a reload neither repeats nor skips a word.
  const ask = async () => ({ url: await (await fetch("/ask", { method: "POST" })).text(), text: "", offset: "-1" });
  const state = JSON.parse(sessionStorage.getItem("answer")) ?? (await ask());
  const show = () => {
    sessionStorage.setItem("answer", JSON.stringify(state));
    document.querySelector("#answer").textContent = state.text;
  };
  show();

  const events = new EventSource(state.url + "?live=sse&offset=" + state.offset);
  events.addEventListener("data", ({ data, lastEventId }) => {
    state.text += data;
    state.offset = lastEventId;
    show();
  });
  events.addEventListener("control", ({ data }) => {
    if (!JSON.parse(data).streamClosed) return;
    events.close();
    document.title = "Done";
  });
</script>`;

const client = await connect({ endpoints });
const streams = durableStreams(client.namespace("answers/"), {
  basePath: "/streams",
  // Browsers arrive through `streams.node` and may only read. A real service would check its session cookie here.
  authorize: (request, { writes }) => !writes || request instanceof Request,
});

/** The service writes by calling the handler directly. The URL's host does not matter. */
async function send(method: string, url: string, headers: Record<string, string>, body = ""): Promise<void> {
  const init = { method, headers: { "content-type": "text/plain", ...headers }, body };
  const response = await streams.fetch(new Request(`http://localhost${url}`, init));
  if (!response.ok) throw new Error(await response.text());
}

/** Stands in for a language model. It keeps writing whether or not anyone is reading. */
async function answer(url: string): Promise<void> {
  for (const word of WORDS) {
    await send("POST", url, {}, word);
    await sleep(100);
  }
  await send("POST", url, { "stream-closed": "true" });
}

async function ask(): Promise<string> {
  const url = `/streams/${randomUUID()}`;
  await send("PUT", url, { "stream-ttl": "3600" });
  answer(url).catch(console.error);
  return url;
}

const server = createServer((request, response) => {
  if (request.url?.startsWith("/streams/")) streams.node(request, response);
  else if (request.method !== "POST") response.writeHead(200, { "content-type": "text/html" }).end(PAGE);
  else
    ask().then(
      (url) => response.end(url),
      (error: unknown) => response.writeHead(503).end(String(error)),
    );
});
server.listen(0, "127.0.0.1", () =>
  console.log(`open http://127.0.0.1:${(server.address() as AddressInfo).port}/`),
);
