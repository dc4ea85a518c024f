// One copy of a service, which starts and stops as the guide shows. Arguments: its framework, the endpoints and its port.
import { once } from "node:events";
import { connect } from "@raftkv/client";
import express from "express";
import { fastify } from "fastify";
import { durableStreams } from "@raftkv/http";

const [framework, endpoints = "", port] = process.argv.slice(2);
const client = await connect({ endpoints: endpoints.split(",") });
const streams = durableStreams(client.namespace("redeploy/"), {
  basePath: "/v1/stream",
  authorize: () => true,
});
const terminated = once(process, "SIGTERM");

if (framework === "fastify") {
  const app = fastify();
  await app.register(streams.fastify, { prefix: "/v1/stream" });
  console.log(await app.listen({ host: "127.0.0.1", port: Number(port) }));
  await terminated;
  await app.close();
} else {
  const server = express().use("/v1/stream", streams.node).listen(Number(port), "127.0.0.1");
  await once(server, "listening");
  console.log(`http://127.0.0.1:${port}`);
  await terminated;
  const stopped = new Promise((resolve) => server.close(resolve));
  await streams.close();
  await stopped;
}
await client.close();
