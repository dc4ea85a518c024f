// This program is one registered instance, which `discovery-main.ts` kills or freezes.
import { connect } from "@raftkv/client";

const [endpoints = "", key = ""] = process.argv.slice(2);
await (await connect({ endpoints, timeoutMs: 60_000 })).register(key, "address");
