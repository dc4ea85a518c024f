import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";

const PROGRAM = fileURLToPath(new URL("../../../../examples/dist/order-service.js", import.meta.url));

async function startCopy(endpoints: readonly string[]) {
  const env = { ...process.env, PORT: "0", TRACES: "1", FORCE_COLOR: "0", REPORT_AT: "* * * * * *" };
  const child = spawn(process.execPath, [PROGRAM, endpoints.join()], {
    env,
    stdio: ["ignore", "pipe", "inherit"],
  });
  closeWithTest({ close: () => child.kill("SIGKILL") });
  let output = "";
  child.stdout.on("data", (chunk) => (output += chunk));
  const port = await until("the copy listens", () => /port: \D*?(?:\d+m)?(\d{3,})/.exec(output)?.[1] ?? null);
  return {
    output: () => output,
    async stop(): Promise<unknown> {
      child.kill("SIGTERM");
      return (await once(child, "exit"))[0];
    },
    async ask(method: string, path: string, cookie = "", json?: object) {
      const headers = { cookie, "content-type": "application/json" };
      const body = json === undefined ? null : JSON.stringify(json);
      const response = await fetch(`http://127.0.0.1:${port}${path}`, { method, headers, body });
      const text = await response.text();
      return { status: response.status, text, cookie: response.headers.get("set-cookie")?.split(";")[0] };
    },
  };
}

describe("the example order-service", () => {
  it("shares sessions, orders, events, flags, reports and a limit between two copies", async () => {
    const cluster = await startCluster({ nodes: 1 });
    const client = await cluster.connect();
    const [a, b] = await Promise.all([startCopy(cluster.endpoints), startCopy(cluster.endpoints)]);
    const teapot = { item: "teapot" };

    expect((await a.ask("PUT", "/orders/1", "", teapot)).status).to.equal(401);
    const { cookie } = await a.ask("POST", "/login/alice");
    expect((await b.ask("PUT", "/orders/1", cookie, { item: 5 })).status).to.equal(400);
    expect((await b.ask("PUT", "/orders/1", cookie, teapot)).status).to.equal(201);
    expect((await a.ask("PUT", "/orders/1", cookie, teapot)).status).to.equal(200);

    const { text } = await a.ask("GET", "/events/alice/1?offset=-1&live=sse", cookie);
    expect(text.match(/(?<="event":")\w+/g)).to.deep.equal(["placed", "shipped"]);
    expect((await a.ask("GET", "/events/bob/1", cookie)).status).to.equal(403);
    await until("a copy reports the order", () => /report: 1 shipped/.test(a.output() + b.output()));
    expect(JSON.parse((await b.ask("GET", "/orders/1", cookie)).text)).to.deep.equal({
      ...teapot,
      express: false,
      status: "shipped",
      shipping: { state: "done", result: { parcel: "parcel-alice/1" } },
    });
    expect(JSON.parse((await a.ask("GET", "/items/teapot/orders", cookie)).text)).to.deep.equal({
      entries: [["teapot/alice/1", "shipped"]],
      next: null,
    });
    expect((await a.ask("GET", "/metrics")).text).to.match(
      /^raftkv_queue_jobs\{queue="shipping",.*"done"\} 1$/m,
    );
    const names = await until("the job's span is printed", () => {
      const spans = [...(a.output() + b.output()).matchAll(/^ {2}traceId: '(\w+)'[^]*?^ {2}name: '(.*)'/gm)];
      const traceId = spans.find(([, , name]) => name === "process shipping")?.[1];
      return traceId === undefined
        ? null
        : spans.filter(([, id]) => id === traceId).map(([, , name]) => name);
    });
    expect(names, "the trace of the order").to.include.members(["PUT", "raftkv txn", "process shipping"]);

    await client.put("shop/flags/closed", "true");
    await until(
      "the shop is closed",
      async () => (await b.ask("PUT", "/orders/1", cookie, teapot)).status === 503,
    );
    await b.ask("POST", "/logout", cookie);
    expect((await a.ask("GET", "/orders/1", cookie)).status).to.equal(401);

    // A new window may begin meanwhile, so it takes up to two limits of requests to be refused.
    const flood = await Promise.all(Array.from({ length: 201 }, (_, n) => (n % 2 ? a : b).ask("GET", "/")));
    expect(flood.map(({ status }) => status)).to.include(429);
    expect(await Promise.all([a.stop(), b.stop()])).to.deep.equal([0, 0]);
  });
});
