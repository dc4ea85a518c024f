// An order service that keeps all its state in raftkv, so you can run any number of copies. After `npm run build`, run:
//
//     PORT=8001 node examples/dist/order-service.js 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403
//
//     curl -c cookies -X POST 127.0.0.1:8001/login/alice
//     curl -b cookies -X PUT --json '{"item":"teapot"}' 127.0.0.1:8001/orders/1
//     curl -b cookies '127.0.0.1:8001/events/alice/1?offset=-1&live=sse'
//     curl -b cookies 127.0.0.1:8001/orders/1
//     curl -b cookies 127.0.0.1:8001/items/teapot/orders
//     curl 127.0.0.1:8001/metrics
//     raftkv queue pause shipping --namespace shop/
//
// With TRACES=1 it prints OpenTelemetry's spans.

// oxlint-disable-next-line import/no-unassigned-import -- the module only subscribes
import "./tracing.js";
import express from "express";
import { rateLimit } from "express-rate-limit";
import session from "express-session";
import { PermanentError, connect, queueMetrics } from "raftkv";
import { rateLimitStore, sessionStore } from "raftkv/adapters";
import { durableStreams } from "raftkv/http";
import { z } from "zod";

declare module "express-session" {
  interface SessionData {
    user: string;
  }
}

const { PORT = "8001", REPORT_AT = "0 3 * * *", SESSION_SECRET = "for-this-example-only" } = process.env;
const Name = z.string().regex(/^\w{1,40}$/);
const Order = z.object({
  item: Name,
  express: z.boolean().default(false),
  status: z.enum(["placed", "shipped"]),
});

const cluster = await connect({
  endpoints: (process.argv[2] ?? process.env["RAFTKV_ENDPOINTS"] ?? "127.0.0.1:7401").split(","),
});
const client = cluster.namespace("shop/");
const orders = client.json({ prefix: "orders/", schema: Order });
const statusByItem = client.json({ prefix: "orders-by-item/", schema: Order.shape.status });
const shipping = client.queue("shipping", { schema: z.object({ order: z.string() }) });
const reports = client.queue("reports");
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
const shipper = shipping.work(
  async (job, tx) => {
    const { order } = job.data;
    const placed = await orders.in(tx).get(order);
    if (placed === null) throw new PermanentError(`there is no order ${order}`);
    if (flags.get(`flags/sold-out/${placed.item}`)) return job.postpone(60_000);
    job.progress(50);
    const producer = { "producer-id": "shipping", "producer-epoch": "0", "producer-seq": "0" };
    await publish("POST", order, { ...producer, "stream-closed": "true" }, "shipped");
    orders.in(tx).put(order, { ...placed, status: "shipped" });
    statusByItem.in(tx).put(`${placed.item}/${order}`, "shipped");
    tx.increment("shipped");
    return { parcel: `parcel-${order}` };
  },
  // The carrier takes 20 parcels a second from all copies together.
  { concurrency: 8, timeLimitMs: 30_000, rate: { max: 20, perMs: 1000 } },
);

// Every copy declares the schedule, and one of them runs each report.
await reports.schedule("daily", { cron: REPORT_AT, timeZone: "Europe/Oslo" });
const reporter = reports.work(async () => {
  console.log(`report: ${(await client.get("shipped"))?.text() ?? 0} shipped so far`);
});

const app = express();
app.get("/metrics", async (_request, response) => {
  response.type("text/plain").send(await queueMetrics([shipping, reports]));
});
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
  const placed = Order.parse({ ...request.body, status: "placed" });
  if ((await orders.get(order)) !== null) return response.json({ order });
  await publish("PUT", order, {}, "placed");
  // The order, its index and its job are stored together or not at all.
  const isNew = await client.stm(async (tx) => {
    if ((await orders.in(tx).get(order)) !== null) return false;
    orders.in(tx).put(order, placed);
    statusByItem.in(tx).put(`${placed.item}/${order}`, "placed");
    tx.enqueue(
      shipping.job(
        { order },
        { id: order, priority: placed.express ? "high" : "normal", keepMs: 86_400_000 },
      ),
    );
    return true;
  });
  return response.status(isNew ? 201 : 200).json({ order });
});
app.get("/orders/:id", async (request, response) => {
  const id = `${request.session.user}/${Name.parse(request.params.id)}`;
  const [order, job] = await Promise.all([orders.get(id), shipping.get(id)]);
  if (order === null) response.sendStatus(404);
  else
    response.json({
      ...order,
      shipping: job && { state: job.state, progress: job.progress, result: job.result },
    });
});
app.get("/items/:item/orders", async (request, response) => {
  const prefix = `${Name.parse(request.params.item)}/${request.session.user}/`;
  const after = z.string().startsWith(prefix).optional().parse(request.query["after"]);
  response.json(await statusByItem.page({ prefix, after, limit: 20 }));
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
await Promise.all([shipper.close({ graceMs: 10_000 }), reporter.close({ graceMs: 10_000 })]);
await events.close();
await serverClosed;
await client.close();
