// An HTTP service sells tickets, and bills each. If it dies between two writes, a ticket has no bill.
//
//     raftkv chaos --load "curl -sS --fail-with-body localhost:3000/buy" --check-each "curl -sS --fail-with-body localhost:3000/audit" -- node examples/dist/chaos/shop.js careless
import { randomUUID } from "node:crypto";
import { createServer } from "node:http";
import { put } from "raftkv";
import { isCareless, open, retried } from "./common.js";

const client = await open();

async function buy(): Promise<string> {
  const id = randomUUID();
  const [ticket, bill] = [put(`tickets/${id}`, "sold"), put(`bills/${id}`, "20 EUR")];
  for (const writes of isCareless ? [[ticket], [bill]] : [[ticket, bill]])
    await retried(() =>
      client
        .txn()
        .then(...writes)
        .commit(),
    );
  return id;
}

async function audit(): Promise<string> {
  const [tickets, bills] = [
    await client.count({ prefix: "tickets/" }),
    await client.count({ prefix: "bills/" }),
  ];
  if (tickets !== bills) throw new Error(`${tickets} tickets have ${bills} bills`);
  return `${tickets} tickets are billed`;
}

createServer((request, response) => {
  (request.url === "/buy" ? buy() : audit()).then(
    (text) => response.end(`${text}\n`),
    (error: Error) => response.writeHead(500).end(`${error.message}\n`),
  );
}).listen(Number(process.env["PORT"] ?? 3000), "127.0.0.1");
