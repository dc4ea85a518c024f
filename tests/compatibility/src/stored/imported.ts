import type { Client } from "@raftkv/client";
import { PATIENCE_MS, PATIENTLY } from "@raftkv/kit";
import type { Build } from "../build.js";
import { readStreams } from "./streams-and-users.js";
import type { StreamsAndUsers } from "./streams-and-users.js";

/** An empty cluster's contents after an import. Revisions and ids are omitted, as the cluster assigns new ones. */
export interface Imported {
  /** Each hex-encoded key and value, and whether it has a lease. Keys that store stream batches are omitted. */
  readonly keys: readonly string[];
  readonly more: Pick<StreamsAndUsers, "streams" | "expiring"> | null;
}

/** Imports a file into a new node of `build`, and calls `use` with the resulting contents. */
export async function withImported<T>(
  build: Build,
  file: string,
  use: (imported: Imported, client: Client) => Promise<T>,
): Promise<T> {
  const node = await (await build.load("@raftkv/node")).startNode();
  const { connect } = await build.load("@raftkv/client");
  const client = await connect({ endpoints: [node.endpoint], timeoutMs: PATIENCE_MS });
  try {
    const answer = await build.command(["import", file, "--endpoints", node.endpoint, PATIENTLY]);
    if (answer.exitCode !== 0) throw new Error(`the import ended with ${answer.exitCode}: ${answer.stderr}`);
    const more = build.hasStreams ? await readStreams(client) : null;
    const batches = (more?.streams ?? []).map(({ info }) => `${String(info["name"])}\0`);
    const keys = (await client.getRange({ prefix: new Uint8Array() })).entries
      .map(({ key, lease, value }) => ({ key: Buffer.from(key), value: Buffer.from(value), lease }))
      .filter(({ key }) => !batches.some((prefix) => key.toString().startsWith(prefix)))
      .map(({ key, lease, value }) => `${key.toString("hex")} ${value.toString("hex")} ${lease !== 0}`);
    const streams = (more?.streams ?? []).map(({ info: { id: _id, ...info }, records }) => ({
      info,
      records,
    }));
    return await use({ keys, more: more === null ? null : { ...more, streams } }, client);
  } finally {
    await client.close();
    await node.close();
  }
}
