// Follows a key. A watch over plain HTTP ends with its connection, while the client's resumes where it was.
import { setTimeout as sleep } from "node:timers/promises";
import { checkSoon, endpoints, isCareless, key, open, retried } from "./common.js";

const client = await open();
const { revision } = await retried(() => client.put(key, "0"));
const end = new AbortController();
let seenRevision = 0;

async function followCarelessly(): Promise<void> {
  const body = JSON.stringify({ create_request: { key: btoa(key), start_revision: revision } });
  const response = await fetch(`http://${endpoints[0]}/v3/watch`, {
    method: "POST",
    body,
    signal: end.signal,
  });
  for await (const text of response.body?.pipeThrough(new TextDecoderStream()) ?? [])
    for (const [, number] of text.matchAll(/"mod_revision":"(\d+)"/g)) seenRevision = Number(number);
}

async function follow(): Promise<void> {
  for await (const event of client.watch(key, { fromRevision: revision })) seenRevision = event.revision;
}

const following = isCareless ? followCarelessly().catch(() => undefined) : follow();
for (let value = 1; value <= 20; value += 1) {
  await retried(() => client.put(key, String(value)));
  await sleep(500);
  await checkSoon(async () => (await client.get(key))?.modRevision === seenRevision, "the watch has stopped");
}
end.abort();
await client.close();
await following;
