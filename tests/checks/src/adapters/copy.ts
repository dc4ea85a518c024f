// One copy of a service that uses the adapters. Arguments: the cluster's endpoints, and its clock's offset in ms.
import { PATIENCE_MS } from "@raftkv/kit";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@raftkv/client";
import { cronCoordinator, rateLimitStore, sessionStore } from "@raftkv/client/adapters";
import express from "express";
import { rateLimit } from "express-rate-limit";
import session from "express-session";
import { schedule } from "node-cron";

declare module "express-session" {
  interface SessionData {
    user: string;
    visits: number;
  }
}

export type Report =
  | { readonly kind: "listening"; readonly port: number }
  | { readonly kind: "ran" | "skipped"; readonly time: number };

const [endpoints = "", offset] = process.argv.slice(2);
const report = (message: Report): void => void process.send?.(message);
process.on("disconnect", () => process.exit());

const RealDate = Date;
const now = (): number => RealDate.now() + Number(offset);
globalThis.Date = new Proxy(RealDate, {
  construct: (target, args) => Reflect.construct(target, args.length === 0 ? [now()] : args),
  get: (target, name) => (name === "now" ? now : Reflect.get(target, name)),
});

const client = await connect({ endpoints: endpoints.split(","), timeoutMs: PATIENCE_MS });

const runCoordinator = cronCoordinator(client, { prefix: "cron/" });
const task = { name: "every-second", distributed: true, runCoordinator, suppressMissedWarning: true };
schedule("* * * * * *", ({ date }) => report({ kind: "ran", time: date.getTime() }), task).on(
  "execution:skipped",
  ({ date }) => report({ kind: "skipped", time: date.getTime() }),
);

const app = express();
const limiter = rateLimit({
  store: rateLimitStore(client, { prefix: "limits/" }),
  windowMs: 3_600_000,
  limit: 100,
  keyGenerator: (request) => request.path,
});
app.get("/limited/:caller", limiter, (_request, response) => void response.send("passed"));

const store = sessionStore(client, { prefix: "sessions/", session });
app.use(
  session({ store, secret: "check", resave: false, saveUninitialized: false, cookie: { maxAge: 600_000 } }),
);
app.get("/login", (request, response) => void response.send((request.session.user = "alice")));
app.get("/logout", (request, response, next) => {
  request.session.destroy((error) => (error ? next(error) : response.send("bye")));
});
/** A visit waits between the read of its session and the touch or save, so that a logout can come in between. */
app.get("/visit/:ending/:waitMs", async (request, response) => {
  await sleep(Number(request.params.waitMs));
  const { user } = request.session;
  if (user !== undefined && request.params.ending === "save") request.session.visits = 1;
  response.send(user ?? "nobody");
});

const server = app.listen(0, "127.0.0.1", () => {
  report({ kind: "listening", port: (server.address() as AddressInfo).port });
});
