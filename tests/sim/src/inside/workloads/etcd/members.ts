// The connections to the members, and what each member owes its clients because of the answers given so far.
import { RaftKvError } from "@raftkv/client";
import { GrpcClient, STATUS, StatusError } from "@raftkv/etcd";
import type { Init, Method } from "@raftkv/etcd";
import type { SimulatedCluster } from "@raftkv/kit/sim";

const LEADER_LINE = /^info: \S+ in term \d+, (?:no leader|the leader is (\S+))/;
/** A member that learns of its leader's removal is without a leader from then on, and logs no line about that. */
const LEAVING_LINE = /^(\S+) is replaced/;
/** docs/etcd.md promises that a write had no effect after any other error of the server. */
const NO_EFFECT = /^(?:etcdserver|raftkv): (?!request timed out|the request was carried out)|ECONNREFUSED/;
/** No request of this workload deserves one of these codes. */
const WRONG_CODES: readonly number[] = [STATUS.invalidArgument, STATUS.internal, STATUS.unimplemented];
/** A client waits this much longer than the member does, so that it sees what the member does at its deadline. */
const PATIENCE_MS = 2_000;

/** The moment at which a request was sent, with the facts that the clients knew by then. */
export interface Moment {
  readonly member: string;
  readonly atMs: number;
  /** The number of lines in the world's story. */
  readonly line: number;
  /** The highest revision that any member had shown. */
  readonly shown: number;
  /** The highest revision of a write that this member had answered. */
  readonly answered: number;
}

interface Standing {
  answered: number;
  leader: string | undefined;
  /** The number of the last line before which the member may have served without a leader. */
  leaderlessUntil: number;
  /** Set from the start of a node until it first knows a leader. */
  starting: { readonly atMs: number; readonly leaderlessUntil: number } | null;
}

export class Members {
  readonly cluster: SimulatedCluster;
  readonly requestTimeoutMs: number;
  shown = 0;
  /** A starting node holds its connections back for at least this long, unless it finds a leader (E4). */
  readonly #heldMs: number;
  readonly #standings = new Map<string, Standing>();
  readonly #leaving = new Set<string>();
  #linesRead = 0;

  constructor(cluster: SimulatedCluster) {
    const [settings] = cluster.settings.values();
    this.cluster = cluster;
    this.requestTimeoutMs = Number(settings?.requestTimeoutMs);
    this.#heldMs = 0.9 * Math.min(this.requestTimeoutMs, 3 * Number(settings?.electionTimeoutMs));
  }

  now(member: string): Moment {
    const { lines, nowMs } = this.cluster.world;
    return {
      member,
      atMs: nowMs,
      line: lines.length,
      shown: this.shown,
      answered: this.#of(member).answered,
    };
  }

  note(member: string, revision: number, isWrite: boolean): void {
    const standing = this.#of(member);
    this.shown = Math.max(this.shown, revision);
    if (isWrite) standing.answered = Math.max(standing.answered, revision);
  }

  /**
   * Returns the oldest revision that a member may show in answer to a request sent at `moment`. C10 binds a member only
   * while it has a leader, so this is 0 if the member's log shows that it has been without one since then.
   */
  owed({ answered, line, member }: Moment): number {
    this.#readLines();
    return this.#of(member).leaderlessUntil >= line ? 0 : answered;
  }

  #readLines(): void {
    for (const { atMs, source, text } of this.cluster.world.lines.slice(this.#linesRead)) {
      const line = this.#linesRead++;
      const standing = this.#of(source);
      const { leaderlessUntil, starting } = standing;
      const change = LEADER_LINE.exec(text);
      const leaving = LEAVING_LINE.exec(text)?.[1];
      if (change !== null) standing.leader = change[1];
      if (leaving !== undefined) {
        this.#leaving.add(leaving);
        for (const other of this.#standings.values())
          if (other.leader === leaving) other.leaderlessUntil = Infinity;
      } else if (text.startsWith("info: listening")) {
        standing.starting = { atMs, leaderlessUntil: Math.min(leaderlessUntil, line) };
        standing.leaderlessUntil = Infinity;
      } else if (change === null) continue;
      else if (change[1] === undefined || this.#leaving.has(change[1])) standing.leaderlessUntil = Infinity;
      else {
        const hasHeldBack = starting !== null && atMs - starting.atMs < this.#heldMs;
        standing.leaderlessUntil = hasHeldBack ? starting.leaderlessUntil : Math.min(leaderlessUntil, line);
        standing.starting = null;
      }
    }
  }

  #of(member: string): Standing {
    const standing = this.#standings.get(member) ?? {
      answered: 0,
      leader: undefined,
      leaderlessUntil: 0,
      starting: null,
    };
    this.#standings.set(member, standing);
    return standing;
  }
}

/** A connection that stays with one member, and is opened again after an error. */
export class Link {
  readonly members: Members;
  readonly #place: number;
  #open: { readonly member: string; readonly client: GrpcClient } | null = null;

  /** `place` is an index into the list of members, so a link moves on when its member is replaced. */
  constructor(members: Members, place: number) {
    this.members = members;
    this.#place = place;
  }

  get member(): string {
    const { names } = this.members.cluster;
    return names[this.#place % names.length] as string;
  }

  get client(): GrpcClient {
    const { member } = this;
    if (this.#open?.member !== member) {
      this.close();
      this.#open = { member, client: new GrpcClient(`http://${this.members.cluster.endpoint(member)}`) };
    }
    return this.#open.client;
  }

  /** @throws {RaftKvError} with the server's message, and a code that says whether a write may have had an effect. */
  async call<Request, Response>(
    method: Method<Request, Response, "unary">,
    request: NoInfer<Init<Request>>,
  ): Promise<Response> {
    const { client, member } = this;
    const signal = AbortSignal.timeout(this.members.requestTimeoutMs + PATIENCE_MS);
    try {
      return await client.call(method, request, { signal });
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      const { code, message } = error;
      if (WRONG_CODES.includes(code) || message.endsWith("has been compacted"))
        throw new Error(`${member} fails ${method.path}: ${message}`, { cause: error });
      const isFromServer = /^(?:etcdserver|raftkv): /.test(message);
      if (!isFromServer && client === this.#open?.client) this.close();
      const hadNoEffect = NO_EFFECT.test(message) || message === "the connection has ended";
      throw new RaftKvError(hadNoEffect ? "UNAVAILABLE" : "OUTCOME_UNKNOWN", message);
    }
  }

  close(): void {
    this.#open?.client.close();
    this.#open = null;
  }
}
