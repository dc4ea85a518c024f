import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as Library from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, until } from "@raftkv/kit";
import { ROOT_LOGIN, statusOf } from "../asking.js";
import type { Build } from "../build.js";
import type { Release } from "../releases.js";
import type { Expected, Shown, UnconfirmedWrite } from "./carried.js";
import { readContents } from "./contents.js";
import { withImported } from "./imported.js";
import { writeItems } from "./items.js";
import { writeJobs } from "./jobs.js";
import { exchange } from "./raw-frames.js";
import { prepareSingleNode, serving } from "./single-node.js";
import {
  readStreamsAndUsers,
  tryLogins,
  writeBeforeCheckpoint,
  writeBehindCheckpoint,
} from "./streams-and-users.js";

const YEAR_SECONDS = 365 * 24 * 3600;
const KEYS = 200;
/** Each round's checkpoint writes one sorted table, and it takes eight tables to trigger a merge. */
const ROUNDS = 10;
const ODD_KEYS = ["", "00", "61", "6100", "61ff", "ff", "ffff", "c328", "80", "81", "f09f9880"];

/**
 * Uses a release to write the archive's files to `folder`. The node is killed with SIGKILL, so the last writes exist
 * only in its log. If the release has users, authentication is on in both the data directory and the snapshot.
 */
export async function writeStored(build: Build, release: Release, folder: string): Promise<void> {
  const library = await build.load("@raftkv/client");
  const nodes = await prepareSingleNode(folder, { init: true });
  const endpoint = await serving(nodes, build);
  const login = build.hasStreams ? ["--user", ROOT_LOGIN.user, "--password-file", "-"] : [];
  const command = async (...args: string[]): Promise<string> => {
    const given = { env: { RAFTKV_ENDPOINTS: endpoint }, input: ROOT_LOGIN.password };
    const { exitCode, stdout, stderr } = await build.command(args, given);
    if (exitCode !== 0) throw new Error(`raftkv ${args.join(" ")} ended with ${exitCode}: ${stderr}`);
    return stdout;
  };
  const client = await library.connect({ endpoints: [endpoint], timeoutMs: PATIENCE_MS });
  /** Reads the node's contents, and leaves authentication enabled. */
  const show = async (): Promise<Shown> => {
    const contents = await readContents(client, endpoint);
    if (!build.hasStreams) return { contents, more: null, logins: null };
    const more = await readStreamsAndUsers(client, endpoint);
    await client.auth.enable();
    return { contents, more, logins: await tryLogins(build, endpoint) };
  };
  try {
    await until("the newest format of the log is in force", async () => {
      return (await statusOf(endpoint)).logFormat === release.logFormat;
    });
    const revisions: number[] = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      revisions.push(await writeRound(library, client, round));
      if (round === 6) await client.compact(revisions[3] ?? 0);
      await command("admin", "checkpoint");
    }
    await splitCatalog(client, "m");
    if (build.hasStreams) await writeBeforeCheckpoint(client, endpoint);
    if (release.queueLayout !== null) await writeJobs(client);
    if (release.hasOrderedQueues) await writeItems(client);
    const inCheckpoint = await writeUnconfirmed(build, endpoint, "in the checkpoint");
    const saved = await show();
    const file = join(folder, "saved.snap");
    await command("snapshot", "save", file, ...login);
    const inspection = JSON.parse(await command("snapshot", "inspect", file, "--json")) as Record<
      string,
      unknown
    >;
    delete inspection["file"];
    if (build.hasStreams) await command("auth", "disable", ...login);
    await command("admin", "checkpoint");

    await writeRound(library, client, ROUNDS);
    await client.compact(revisions[5] ?? 0);
    await client.revokeLease((await client.leases())[0]?.lease ?? 0);
    await splitCatalog(client, "t");
    if (build.hasStreams) await writeBehindCheckpoint(client);
    await command("admin", "leases", "on");
    const inLog = await writeUnconfirmed(build, endpoint, "in the log");
    const exported = join(folder, "export.jsonl");
    writeFileSync(exported, await command("export"));
    const imported = await withImported(build, exported, async (found) => found);
    const { clusterId, serverId } = await statusOf(endpoint);
    const directory = { clusterId, serverId, ...(await show()), unconfirmed: { inCheckpoint, inLog } };
    const expected: Expected = { directory, snapshot: { ...saved, inspection }, imported };
    writeFileSync(join(folder, "expected.json"), JSON.stringify(expected, null, 1));
  } finally {
    await nodes.close();
    await client.close();
  }
}

/** Performs every kind of write, and returns the last revision. */
export async function writeRound(library: typeof Library, client: Client, round: number): Promise<number> {
  const { compare, del, get, put } = library;
  const keyAt = (at: number): string => `key/${String(at).padStart(4, "0")}`;
  // Concurrent puts are stored as packs.
  const some = Array.from({ length: KEYS }, (_, at) => at).filter((at) => at % (1 + (round % 3)) === 0);
  await Promise.all(some.map((at) => client.put(keyAt(at), `value ${at} of round ${round}`)));
  for (const [at, key] of ODD_KEYS.entries()) {
    const value = createHash("sha256").update(`${round} ${at}`).digest();
    await client.put(Buffer.from(key, "hex"), value.subarray(0, at * 3));
  }
  // A large value is stored only in the history, and the sorted tables point to it.
  await client.put(`large/${round % 4}`, `round ${round} `.repeat(2_500));
  await client.put(`long/${"k".repeat(1_000)}/${round % 2}`, "a long key");
  await client.delete(keyAt(round * 7));
  await client.delete({ prefix: `key/01${round % 10}` });
  const lease = await client.lease({ ttlSeconds: YEAR_SECONDS + round });
  lease.stop();
  for (const key of [`leased/${round}`, "leased/passed on"]) await client.put(key, "", { lease: lease.id });
  if (round % 4 === 3) await client.revokeLease(lease.id);
  const { revision } = await client
    .txn()
    .if(compare("turn").version.equals(0))
    .then(put("turn", `${round}`), put(`txn/${round}`, "then"))
    .else(del("turn"), put(`txn/${round}`, "else"), get({ prefix: "txn/" }))
    .commit();
  return revision;
}

async function splitCatalog(client: Client, at: string): Promise<void> {
  const { version } = await client.catalog();
  await client.changeCatalog(version, [
    { routeId: 0, start: new Uint8Array(), end: Buffer.from(at), groupId: 1 },
    { routeId: 0, start: Buffer.from(at), end: null, groupId: 1 },
  ]);
}

/** Uses raw frames, because the client library would confirm the response. */
async function writeUnconfirmed(build: Build, endpoint: string, value: string): Promise<UnconfirmedWrite> {
  const protocol = await build.load("@raftkv/protocol");
  const address = { endpoint, path: protocol.CLIENT_PATH };
  const versions = { versionMin: protocol.PROTOCOL_VERSION_MIN, versionMax: protocol.PROTOCOL_VERSION_MAX };
  const hello = Buffer.from(protocol.encodeHello({ ...versions, clusterId: null, clientName: "released" }));
  const open = protocol.encodeRequests([protocol.sessionOpenRequest(1, 0, YEAR_SECONDS * 1000)], null);
  const [, opened = Buffer.alloc(0)] = await exchange(address, [hello, Buffer.from(open)]);
  const frame = protocol.decodeNodeFrame(opened);
  const reply = frame.kind === "replies" ? frame.replies[0] : undefined;
  if (reply === undefined || !("session" in reply)) throw new Error(`no session: ${JSON.stringify(frame)}`);
  const write = protocol.putRequest(2, 0, Buffer.from("turn"), Buffer.from(value), 0, true);
  const request = Buffer.from(protocol.encodeRequests([write], { session: reply.session, answeredBelow: 2 }));
  const [, answer = Buffer.alloc(0)] = await exchange(address, [hello, request]);
  return {
    path: address.path,
    hello: hello.toString("hex"),
    request: request.toString("hex"),
    answer: answer.toString("hex"),
  };
}
