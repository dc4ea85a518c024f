// Spreads requests over the live instances of a service. The instances and their caller run in one process here; in
// production each would run on its own machine. Run it against a cluster:
//
//     node examples/dist/discovery.js 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { connect } from "raftkv";
import type { Mirror } from "raftkv";

const endpoints = (
  process.argv[2] ??
  process.env["RAFTKV_ENDPOINTS"] ??
  "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403"
).split(",");
const PREFIX = "services/greeter/";

/** Starts an instance, which answers with its name. It registers only once it listens. */
async function startInstance(name: string) {
  const server = createServer((_request, response) => response.end(name)).listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = await connect({ endpoints, clientName: name });
  const registration = await client.register(
    PREFIX + name,
    `127.0.0.1:${(server.address() as AddressInfo).port}`,
  );
  /** A crashed instance withdraws nothing, so its key stays until the time to live has passed. */
  const crash = async (): Promise<void> => {
    server.close().closeAllConnections();
    await client.close();
  };
  const stop = async (): Promise<void> => {
    await registration.close();
    await crash();
  };
  return { crash, stop };
}

let turn = 0;

/** Asks the instances in turn. One may have died a moment ago, so a request that is safe to repeat tries the next. */
async function ask(instances: Mirror): Promise<string> {
  const addresses = [...instances].map(([, address]) => address);
  for (let left = addresses.length; left > 0; left -= 1) {
    const address = addresses[turn++ % addresses.length];
    const response = await fetch(`http://${address}/`, { signal: AbortSignal.timeout(2_000) }).catch(
      () => null,
    );
    if (response?.ok === true) return response.text();
  }
  throw new Error(`none of ${addresses.length} instances answers`);
}

async function askSixTimes(instances: Mirror, when: string): Promise<void> {
  const answers: string[] = [];
  while (answers.length < 6) answers.push(await ask(instances));
  console.log(`${when}: ${answers.join(" ")}`);
}

const [anna, bert, cleo] = [
  await startInstance("anna"),
  await startInstance("bert"),
  await startInstance("cleo"),
];
const client = await connect({ endpoints });
const instances = await client.mirror({ prefix: PREFIX });
await askSixTimes(instances, "with all three");
await anna.stop();
await askSixTimes(instances, "after anna has stopped");
await bert.crash();
await askSixTimes(instances, "after bert has crashed");
await cleo.stop();
await client.close();
