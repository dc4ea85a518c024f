import { request } from "node:http";
import { KV, Watch, encode } from "@raftkv/etcd";
import { CUT_BY_NODE } from "../misbehaviour.js";
import type { Misbehaviour } from "../misbehaviour.js";
import type { Scene } from "../scene.js";
import {
  END_HEADERS,
  END_STREAM,
  RawHttp2,
  TYPE,
  callHeaders,
  frame,
  header,
  message,
  setting,
  word,
} from "./raw-http2.js";

const CLIENTS = 8;
const AT_ONCE = 256;
const CANCEL = word(8);
const WINDOW_SETTING = 4;
const WINDOW_MAX = 2 ** 31 - 1;
const CALM_DOWN = "GOAWAY 11";
const TOO_MANY_FRAMES = /frames without a request came in 10 seconds/;
const LARGE_KEY = Buffer.from("hostile/large");

const PUT = callHeaders(KV.Put.path);
const RANGE = callHeaders(KV.Range.path);
const WATCH = callHeaders(Watch.Watch.path);
const SMALL_PUT = message(
  encode(KV.Put.request, { key: Buffer.from("hostile/flood"), value: Buffer.alloc(64) }),
);
const LARGE_PUT = message(encode(KV.Put.request, { key: LARGE_KEY, value: Buffer.alloc(16_000) }));
const LARGE_GET = message(encode(KV.Range.request, { key: LARGE_KEY }));
const WIDE_OPEN = Buffer.concat([
  setting(WINDOW_SETTING, WINDOW_MAX),
  frame(TYPE.window, 0, 0, word(WINDOW_MAX - 65_535)),
]);

function call(id: number, headers: Buffer, body: Buffer, flags = END_STREAM): Buffer {
  return Buffer.concat([frame(TYPE.headers, END_HEADERS, id, headers), frame(TYPE.data, flags, id, body)]);
}

interface Flood {
  /** Returns the bytes that a connection sends first. */
  readonly first?: (client: RawHttp2) => Buffer;
  /** Returns the bytes that are then sent repeatedly, as fast as the socket accepts them. */
  readonly next: (client: RawHttp2) => Buffer;
  readonly isDeaf?: boolean;
  readonly clients?: number;
}

/** Each client reconnects when its connection is closed. */
function flood({ first, next, isDeaf = false, clients = CLIENTS }: Flood): Misbehaviour["run"] {
  const one = async (scene: Scene): Promise<void> => {
    while (!scene.isOver) {
      const client = new RawHttp2(scene.target);
      client.onFrame = (type, flags, payload) => {
        if (type === TYPE.headers && (flags & END_STREAM) !== 0) scene.count("calls answered");
        if (type === TYPE.reset && payload.readUInt32BE(0) === 7) scene.count("streams refused");
      };
      if (isDeaf) client.socket.pause();
      if (first !== undefined) client.socket.write(first(client));
      const over = scene.rest(client.ended).then(() => false);
      for (let isOpen = true; isOpen && !scene.isOver; await scene.breathe()) {
        const bytes = Buffer.concat(Array.from({ length: AT_ONCE }, () => next(client)));
        isOpen = await Promise.race([client.write(bytes), over]);
      }
      client.socket.resume();
      await over;
      if (!scene.isOver) scene.count(await client.ended);
      client.socket.destroy();
    }
  };
  return async (scene) => void (await Promise.all(Array.from({ length: clients }, () => one(scene))));
}

/** Posts the same body to the gateway over and over. */
function post(path: string, body: Buffer): Misbehaviour["run"] {
  const one = async (scene: Scene): Promise<void> => {
    while (!scene.isOver) {
      const asked = request({ ...scene.target, path, method: "POST" }).end(body);
      await scene.rest(
        new Promise((resolve) => {
          asked.on("response", (response) => scene.count(`HTTP ${response.resume().statusCode}`));
          asked.on("error", resolve).on("close", resolve);
        }),
      );
      if (scene.isOver) asked.destroy();
      await scene.breathe();
    }
  };
  return async (scene) => void (await Promise.all(Array.from({ length: CLIENTS }, () => one(scene))));
}

/** Misbehaving clients of etcd's API. */
export const ETCD_API_FLOODS: readonly Misbehaviour[] = [
  {
    name: "gRPC: flood of puts",
    sends: `${CLIENTS} clients: puts without end, whatever is answered`,
    logLine: null,
    mustSee: ["calls answered"],
    run: flood({ first: () => WIDE_OPEN, next: (client) => call(client.nextId(), PUT, SMALL_PUT) }),
  },
  {
    name: "gRPC: flood of streams",
    sends: `${CLIENTS} clients: watch streams without end, none of which is closed`,
    logLine: null,
    mustSee: ["calls answered"],
    secondsMin: 15,
    run: flood({ next: (client) => frame(TYPE.headers, END_HEADERS, client.nextId(), WATCH) }),
  },
  {
    name: "gRPC: flood of resets",
    sends: "one client: reads that are reset as soon as they are sent",
    logLine: TOO_MANY_FRAMES,
    mustSee: [CALM_DOWN],
    secondsMin: 15,
    run: flood({
      clients: 1,
      next: (client) => {
        const id = client.nextId();
        return Buffer.concat([call(id, RANGE, LARGE_GET), frame(TYPE.reset, 0, id, CANCEL)]);
      },
    }),
  },
  {
    name: "gRPC: headers without end",
    sends: `${CLIENTS} clients: CONTINUATION frames that never finish their block`,
    logLine: /the headers of a request are longer than/,
    mustSee: [CALM_DOWN],
    run: flood({
      first: () => frame(TYPE.headers, 0, 1, PUT),
      next: () => frame(TYPE.continuation, 0, 1, header("more", "x".repeat(100))),
    }),
  },
  {
    name: "gRPC: flood of pings",
    sends: `${CLIENTS} clients: pings without end`,
    logLine: TOO_MANY_FRAMES,
    mustSee: [CALM_DOWN],
    run: flood({ next: () => frame(TYPE.ping, 0, 0, Buffer.alloc(8)) }),
  },
  {
    name: "gRPC: flood of settings",
    sends: `${CLIENTS} clients: settings without end, beside ${AT_ONCE} open streams whose windows they change`,
    logLine: TOO_MANY_FRAMES,
    mustSee: [CALM_DOWN],
    run: flood({
      first: (client) =>
        Buffer.concat(
          Array.from({ length: AT_ONCE }, () => frame(TYPE.headers, END_HEADERS, client.nextId(), WATCH)),
        ),
      next: () => setting(WINDOW_SETTING, 1),
    }),
  },
  {
    name: "gRPC: readers that stop",
    sends: `${CLIENTS} clients: gets of 16 kB without end, and nothing is read`,
    logLine: /cut a client: (?:its responses are not read|too many replies are unread|it is silent)/,
    mustSee: [CUT_BY_NODE],
    secondsMin: 12,
    run: flood({
      first: (client) => Buffer.concat([WIDE_OPEN, call(client.nextId(), PUT, LARGE_PUT)]),
      next: (client) => call(client.nextId(), RANGE, LARGE_GET),
      isDeaf: true,
    }),
  },
  {
    name: "gRPC: requests past the limit",
    sends: `${CLIENTS} clients: puts that announce 1 GiB`,
    logLine: null,
    mustSee: ["calls answered"],
    run: flood({ next: (client) => call(client.nextId(), PUT, message(Buffer.alloc(64), 2 ** 30), 0) }),
  },
  {
    name: "gRPC: requests that never end",
    sends: `${CLIENTS} clients: the first 16 kB of puts of 1 MB, on ever more streams`,
    logLine: /incomplete frames use too much memory/,
    mustSee: [CUT_BY_NODE],
    run: flood({ next: (client) => call(client.nextId(), PUT, message(Buffer.alloc(16_000), 1e6), 0) }),
  },
  {
    name: "gateway: requests past the limit",
    sends: `${CLIENTS} clients: puts of 8 MB as JSON`,
    logLine: null,
    mustSee: ["HTTP 429"],
    run: post("/v3/kv/put", Buffer.from(`{"key":"YQ==","value":"${"A".repeat(8e6)}"}`)),
  },
  {
    name: "gateway: flood of objects",
    sends: `${CLIENTS} clients: transactions of 100,000 empty compares`,
    logLine: null,
    mustSee: ["HTTP 400"],
    run: post("/v3/kv/txn", Buffer.from(`{"compare":[${"{},".repeat(100_000)}{}]}`)),
  },
];
