import { generateKeyPairSync, randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { freePorts } from "@raftkv/node";
import { versionOf } from "../sides/go.js";
import { Servers, waitFor } from "../sides/servers.js";

const NAME = "kube-apiserver";
const WAIT_LIMIT_MS = 120_000;
/** A poll is a request to the cluster under measurement, so polls are rare. */
const POLL_MS = 200;
/** Compaction and expiry take minutes or hours by default. These values bring both into a short run. */
const SHORT_INTERVALS = {
  "etcd-compaction-interval": "5s",
  "event-ttl": "5s",
  "lease-reuse-duration-seconds": "1",
};

/** The fields of a Kubernetes object or list that the scenario reads. */
export interface KubeObject {
  readonly metadata: {
    readonly name: string;
    readonly resourceVersion: string;
    readonly continue?: string;
    readonly remainingItemCount?: number;
  };
  readonly data?: Readonly<Record<string, string>>;
  readonly items?: readonly KubeObject[];
}

export interface ApiServerOptions {
  readonly program: string;
  /** The store's client addresses, as HOST:PORT. */
  readonly endpoints: readonly string[];
  /** An empty directory for keys, certificates and the log. */
  readonly directory: string;
  /** The prefix of its keys. A server with a new prefix finds nothing that earlier ones have left in the store. */
  readonly prefix?: string;
  readonly signal: AbortSignal;
}

/** Returns a line that explains why `program` cannot be run, or null if it can. */
export function missingApiServer(program: string): string | null {
  if (versionOf(program, "--version") !== null) return null;
  return `${program} was not found; put it on the PATH or name it with --kube-apiserver`;
}

/** A kube-apiserver process on loopback, and an administrator's client for it. */
export class ApiServer {
  readonly #options: ApiServerOptions;
  readonly #port: number;
  readonly #process: Servers;
  readonly #token = randomUUID();
  #agent: Agent | null = null;

  /** Runs `body` once the server is ready, and kills the server afterwards. */
  static async run<T>(options: ApiServerOptions, body: (api: ApiServer) => Promise<T>): Promise<T> {
    const [port] = await freePorts(1);
    const api = new ApiServer(options, port as number);
    try {
      await api.until("the start of kube-apiserver", async () => {
        await api.read("/api/v1/namespaces/default");
        return (await api.statusOf("GET", "/readyz")) === 200;
      });
      return await body(api);
    } finally {
      api.#agent?.destroy();
      api.#process.signal(NAME, "SIGKILL");
      await api.#process.stop();
    }
  }

  private constructor(options: ApiServerOptions, port: number) {
    const { directory, endpoints, prefix = "/registry", program } = options;
    this.#options = options;
    this.#port = port;
    const signingKey = join(directory, "signing-key.pem");
    const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    writeFileSync(signingKey, privateKey.export({ type: "sec1", format: "pem" }));
    const users = join(directory, "users.csv");
    writeFileSync(users, `${this.#token},bench,bench,system:masters\n`);
    const flags = {
      ...SHORT_INTERVALS,
      "etcd-servers": endpoints.map((address) => `http://${address}`).join(","),
      "etcd-prefix": prefix,
      "bind-address": "127.0.0.1",
      "advertise-address": "127.0.0.1",
      "secure-port": String(port),
      "cert-dir": directory,
      "token-auth-file": users,
      "authorization-mode": "RBAC",
      "service-account-issuer": "bench",
      "service-account-key-file": signingKey,
      "service-account-signing-key-file": signingKey,
      "service-cluster-ip-range": "10.96.0.0/24",
      // The reconciler rejects a loopback address, and no controller runs to create the service accounts of Pods.
      "endpoint-reconciler-type": "none",
      "disable-admission-plugins": "ServiceAccount",
    };
    this.#process = new Servers(directory);
    this.#process.start(
      NAME,
      program,
      Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
    );
  }

  /** Resolves once the response's headers have arrived. */
  open(method: string, path: string, body?: object): Promise<IncomingMessage> {
    const { directory, signal } = this.#options;
    signal.throwIfAborted();
    // The server writes its self-signed certificate while it starts.
    const ca = (): Buffer => readFileSync(join(directory, "apiserver.crt"));
    if (this.#agent === null && ca().length === 0) throw new Error("the certificate is still empty");
    const agent = (this.#agent ??= new Agent({ keepAlive: true, ca: ca() }));
    const headers = { authorization: `Bearer ${this.#token}`, "content-type": "application/json" };
    return new Promise((resolve, reject) => {
      request({ host: "127.0.0.1", port: this.#port, method, path, headers, agent }, resolve)
        .once("error", reject)
        .end(body === undefined ? undefined : JSON.stringify(body));
    });
  }

  async statusOf(method: string, path: string, body?: object): Promise<number> {
    const response = await this.open(method, path, body);
    await text(response);
    return response.statusCode ?? 0;
  }

  /** @throws {Error} the server answered with an error status. */
  async call(method: string, path: string, body?: object): Promise<KubeObject> {
    const response = await this.open(method, path, body);
    const answer = await text(response);
    if ((response.statusCode ?? 0) >= 300) throw new Error(`${method} ${path} failed: ${answer}`);
    return JSON.parse(answer) as KubeObject;
  }

  read(path: string): Promise<KubeObject> {
    return this.call("GET", path);
  }

  create(path: string, name: string, fields: object): Promise<KubeObject> {
    return this.call("POST", path, { ...fields, metadata: { name } });
  }

  /** Polls until `isDone` returns true. Fails at once if the server has exited. */
  until(what: string, isDone: () => Promise<boolean>): Promise<void> {
    const poll = (): Promise<boolean> => {
      this.#process.requireAlive();
      return isDone();
    };
    return waitFor(what, poll, { limitMs: WAIT_LIMIT_MS, everyMs: POLL_MS, signal: this.#options.signal });
  }
}
