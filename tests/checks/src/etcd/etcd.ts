import { PATIENCE_MS } from "@raftkv/kit";
import { EtcdProcesses } from "@raftkv/kit/harness/etcd-processes";
import type { Request } from "./requests.js";

/**
 * A response in the gateway's JSON, which writes numbers as strings and omits zero or empty fields. All headers are
 * removed, and only the top-level revision is kept.
 */
export interface Answer {
  readonly revision?: string | null;
  /** The error, translated to raftkv's error code. */
  readonly error?: string;
  readonly [field: string]: unknown;
}

/** raftkv has no equivalent of any other etcd error, so any other error counts as a difference. */
const ERRORS: Readonly<Record<string, string>> = {
  "etcdserver: mvcc: required revision has been compacted": "COMPACTED",
  "etcdserver: mvcc: required revision is a future revision": "FUTURE_REVISION",
  "etcdserver: requested lease not found": "LEASE_NOT_FOUND",
  "etcdserver: duplicate key given in txn request": "INVALID_ARGUMENT",
};

/** A single etcd member, queried through its JSON gateway. */
export class Etcd {
  readonly #processes: EtcdProcesses;
  readonly #url: string;

  private constructor(processes: EtcdProcesses) {
    this.#processes = processes;
    this.#url = `http://${processes.endpoints[0]}`;
  }

  static async start(program: string): Promise<Etcd> {
    return new Etcd(await EtcdProcesses.start(program, 1));
  }

  async answer(request: Request): Promise<Answer> {
    if (request.path === "watch") return this.#watch(request.body, request.until);
    const response = await this.#post(request.path, request.body);
    const { header, ...answer } = (await response.json()) as Answer & { header: { revision: string } };
    const error = String(answer["message"]);
    if (!response.ok) return { error: ERRORS[error] ?? error };
    return { revision: header.revision, ...(withoutHeaders(answer) as object) };
  }

  stop(): Promise<void> {
    return this.#processes.stop();
  }

  /** The gateway streams one message per line. */
  async #watch(body: object, untilRevision: number): Promise<Answer> {
    const events: { kv: { mod_revision: string } }[] = [];
    let rest = "";
    for await (const chunk of (await this.#post("watch", body)).body ?? []) {
      const lines = (rest + Buffer.from(chunk).toString("latin1")).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) {
        const { result } = JSON.parse(line) as { result: { events?: typeof events; canceled?: boolean } };
        if (result.canceled === true) return { error: "COMPACTED" };
        events.push(...(result.events ?? []));
      }
      if (Number(events.at(-1)?.kv.mod_revision) >= untilRevision) return { events };
    }
    throw new Error("etcd ended a watch");
  }

  #post(path: string, body: object): Promise<Response> {
    const signal = AbortSignal.timeout(PATIENCE_MS);
    return fetch(`${this.#url}/v3/${path}`, { method: "POST", body: JSON.stringify(body), signal });
  }
}

/** Removes the header that etcd adds to each operation of a transaction. */
function withoutHeaders(answer: object): unknown {
  return JSON.parse(
    JSON.stringify(answer, (name, value: unknown) => (name === "header" ? undefined : value)),
  );
}
