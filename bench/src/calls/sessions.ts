// What a web request costs in the session store of express-session.
import type { sessionStore } from "@raftkv/client/adapters";
import { addressesOf } from "../running.js";
import type { Build } from "../sides/raftkv.js";
import { startRedis } from "../sides/redis.js";
import type { RunningSide } from "../sides/side.js";
import { libraryOf } from "./stores.js";
import { inParallel, meanMs } from "./timing.js";

const SESSIONS = 1_000;
const CALLERS = 64;
const LIFETIME_MS = 30 * 60_000;

type Done = (error: Error | null, session?: object) => void;
type SessionStore = { get(id: string, done: Done): void } & Record<
  "set" | "touch",
  (id: string, session: unknown, done: Done) => void
>;

function awaited(call: (done: Done) => void): Promise<object | undefined> {
  return new Promise((resolve, reject) =>
    call((error, session) => (error ? reject(error) : resolve(session))),
  );
}

/** Returns the microseconds of a request, which reads a session and renews it. */
async function requestMicros(store: SessionStore, seconds: number): Promise<number> {
  const cookie = { originalMaxAge: LIFETIME_MS, expires: new Date(Date.now() + LIFETIME_MS) };
  await inParallel(SESSIONS, CALLERS, (at) =>
    awaited((done) => store.set(`s${at}`, { cookie, user: `user ${at}` }, done)),
  );
  const request = async (): Promise<void> => {
    const id = `s${Math.floor(Math.random() * SESSIONS)}`;
    const session = await awaited((done) => store.get(id, done));
    await awaited((done) => store.touch(id, session, done));
  };
  return 1_000 * (await meanMs(request, seconds, CALLERS));
}

export async function raftkvSession(
  require: NodeJS.Require,
  build: Build,
  running: RunningSide,
  seconds: number,
): Promise<number> {
  const client = await (await libraryOf(build)).connect({ endpoints: addressesOf(running) });
  const adapters = await libraryOf<{ sessionStore: typeof sessionStore }>(build, "raftkv/adapters");
  try {
    const store = adapters.sessionStore(client, {
      prefix: "sessions/",
      session: require("express-session") as never,
    });
    return await requestMicros(store as SessionStore, seconds);
  } finally {
    await client.close();
  }
}

export async function redisSession(
  require: NodeJS.Require,
  folder: string,
  seconds: number,
): Promise<number> {
  const { Redis } = require("ioredis") as {
    Redis: new (port: number, host: string) => { disconnect(): void };
  };
  const { default: RedisStore } = require("connect-redis") as {
    default: new (options: object) => SessionStore;
  };
  const stopping = new AbortController();
  const client = new Redis(await startRedis(folder, [], stopping.signal), "127.0.0.1");
  try {
    return await requestMicros(new RedisStore({ client }), seconds);
  } finally {
    client.disconnect();
    stopping.abort();
  }
}
