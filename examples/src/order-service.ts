// An order service that keeps all its state in raftkv, so you can run any number of copies. After `npm run build`, run:
//
//     PORT=8001 node examples/dist/order-service.js 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403
//
//     curl -c cookies -X POST 127.0.0.1:8001/login/alice
//     curl -b cookies -X PUT --json '{"item":"teapot"}' 127.0.0.1:8001/orders/1
//     curl -b cookies '127.0.0.1:8001/events/alice/1?offset=-1&live=sse'
//     curl -b cookies 127.0.0.1:8001/orders/1
import express from "express";
import { rateLimit } from "express-rate-limit";
import session from "express-session";
import { schedule } from "node-cron";
import { compare, connect } from "raftkv";
import { cronCoordinator, rateLimitStore, sessionStore } from "raftkv/adapters";
import { durableStreams } from "raftkv/http";
import { z } from "zod";

declare module "express-session" {
  interface SessionData {
    user: string;
  }
}

const { PORT = "8001", REPORT_AT = "0 3 * * *", SESSION_SECRET = "for-this-example-only" } = process.env;
const Name = z.string().regex(/^\w{1,40}$/);
const Order = z.object({ item: Name, status: z.enum(["placed", "shipped"]) });

const cluster = await connect({ endpoints: (process.argv[2] ?? "127.0.0.1:7401").split(",") });
const client = cluster.namespace("shop/");
const orders = client.json({ prefix: "orders/", schema: Order });
const shipping = client.queue("shipping", { schema: z.object({ order: z.string() }) });
const flags = await client.mirror({ prefix: "flags/" }, { schema: z.boolean() });
// The route /events below decides who may read a stream.
const events = durableStreams(client.namespace("events/"), { basePath: "/events", authorize: () => true });

/** Writes to an order's stream of events, without a network hop. */
async function publish(method: string, order: string, headers: object, event?: string): Promise<void> {
  const request = new Request(`http://localhost/events/${order}`, {
    method,
    headers: { "content-type": "application/json", ...headers },
    body: event === undefined ? null : JSON.stringify({ event }),
  });
  const response = await events.fetch(request);
  if (!response.ok) throw new Error(`cannot write the events of ${order}: ${await response.text()}`);
}

// A handler may run twice. Its writes to `tx` count once, and so does an event that has a producer's headers.
const worker = shipping.work(async ({ data: { order } }, tx) => {
  const producer = { "producer-id": "shipping", "producer-epoch": "0", "producer-seq": "0" };
  await publish("POST", order, { ...producer, "stream-closed": "true" }, "shipped");
  const placed = Order.parse((await tx.get(`orders/${order}`))?.json());
  tx.put(`orders/${order}`, JSON.stringify({ ...placed, status: "shipped" }));
  tx.increment("shipped");
});

// Every copy schedules the report, and one of them runs it.
const runCoordinator = cronCoordinator(client, { prefix: "cron/" });
const report = schedule(
  REPORT_AT,
  async () => console.log(`report: ${(await client.get("shipped"))?.text() ?? 0} shipped so far`),
  { name: "report", timezone: "UTC", distributed: true, runCoordinator },
);

const app = express();
app.use(rateLimit({ windowMs: 60_000, limit: 100, store: rateLimitStore(client, { prefix: "limits/" }) }));
const store = sessionStore(client, { prefix: "sessions/", session });
app.use(session({ store, secret: SESSION_SECRET, resave: false, saveUninitialized: false }));

// A real service would ask for a password here.
app.post("/login/:user", (request, response, next) => {
  const user = Name.parse(request.params.user);
  request.session.regenerate((error) => {
    if (error) return next(error);
    request.session.user = user;
    response.json({ user });
  });
});
app.post("/logout", (request, response, next) => {
  request.session.destroy((error) => (error ? next(error) : response.json({ user: null })));
});
app.use((request, response, next) => (request.session.user ? next() : response.sendStatus(401)));

// The caller chooses the order's id, so repeating the request after a failure places no second order.
app.put("/orders/:id", express.json(), async (request, response) => {
  if (flags.get("flags/closed")) return response.status(503).json({ error: "the shop is closed" });
  const order = `${request.session.user}/${Name.parse(request.params.id)}`;
  const placed = Order.parse({ item: request.body?.item, status: "placed" });
  if ((await orders.get(order)) !== null) return response.json({ order });
  await publish("PUT", order, {}, "placed");
  // The order and its job are stored together or not at all.
  const { succeeded } = await client
    .txn()
    .if(compare(`orders/${order}`).version.equals(0))
    .then(orders.operation(order, placed), shipping.job({ order }))
    .commit();
  return response.status(succeeded ? 201 : 200).json({ order });
});
app.get("/orders/:id", async (request, response) => {
  const order = await orders.get(`${request.session.user}/${Name.parse(request.params.id)}`);
  response.status(order === null ? 404 : 200).json(order);
});
app.get("/events/:user/:id", (request, response) => {
  Name.parse(request.params.id);
  if (request.params.user === request.session.user) events.node(request, response);
  else response.sendStatus(403);
});
app.use(((error, _request, response, next) => {
  if (error instanceof z.ZodError) response.status(400).json({ error: z.prettifyError(error) });
  else next(error);
}) satisfies express.ErrorRequestHandler);

const server = app.listen(Number(PORT), "127.0.0.1", (error) => {
  if (error) throw error;
  console.log("listening on", server.address());
});

// The client closes last, because the jobs and requests in progress still need it.
await new Promise((resolve) => process.once("SIGINT", resolve).once("SIGTERM", resolve));
const serverClosed = new Promise((resolve) => server.close(resolve));
await Promise.all([report.stop(), worker.close()]);
await events.close();
await serverClosed;
await client.close();
