// Implements `ServiceConnection` (service.ts), through which protocols other than the native one, such as etcd's API
// and `/kv`, read, write and watch. A request first passes the client's admission. A write then takes a permit from
// the write budget, and is forwarded to the leader.
import type { Socket } from "node:net";
import type { Command, CommandLimits, CommandResult, UsersView } from "@raftkv/fsm";
import { OP_KINDS, REPLY_ERROR } from "@raftkv/protocol";
import type { AuthChange, AuthQuery, AuthView, Limits, Reply, WireRequest } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import type { Authority } from "../auth/authority.js";
import { authorize } from "../auth/authorize.js";
import { clientLabel, clientOf } from "../auth/client-label.js";
import type { Login } from "../auth/login.js";
import { answerQuery } from "../auth/queries.js";
import { NOT_SHOWN, unavailable } from "../base/refusals.js";
import type { RequestRefusal } from "../base/refusals.js";
import type { Timings } from "../base/timings.js";
import type { ServingData, ServingGroup } from "../group/serving.js";
import type { KeptAccount, KeptBytes } from "../scheduling/kept-bytes.js";
import type { Scheduler } from "../scheduling/scheduler.js";
import { RequestCall, WriteCall, decodedReply } from "./forward/call.js";
import type { Caller } from "./forward/call.js";
import type { Forwarder } from "./forward/forwarder.js";
import { TOO_LATE } from "./reads/read-path.js";
import type { PathRead, ReadPath, Reader } from "./reads/read-path.js";
import { refusalOf, refusalReply } from "./refusals.js";
import { ClientAdmission, counted } from "./scheduling/client-admission.js";
import type { RatedApplicant } from "./scheduling/client-admission.js";
import type {
  Read,
  ServiceClient,
  ServiceConnection,
  WatchGroup,
  WatchSink,
  WriteAnswer,
} from "./service.js";
import { expiryOf, hasEnded } from "./time-left.js";
import type { PendingCall } from "./time-left.js";
import { Meter } from "./vitals/load-ledger.js";
import type { LoadLedger, Tally } from "./vitals/load-ledger.js";
import { WatchSet } from "./watch/watch-set.js";
import type { Watches } from "./watch/watches.js";
import { whyInvalid } from "./writes/validate.js";
import type { WriteBudget } from "./writes/write-budget.js";
import type { Holders } from "./holders/holders.js";
import type { Seat } from "./holders/seat.js";
import { isUpkeep } from "./scheduling/user-rate.js";
import type { UserRate } from "./scheduling/user-rate.js";

export interface ConnectionOptions {
  readonly authority: Authority;
  readonly readPath: ReadPath;
  readonly budget: WriteBudget;
  readonly commandLimits: CommandLimits;
  readonly forwarder: Forwarder;
  readonly scheduler: Scheduler;
  readonly watches: Watches;
  readonly kept: KeptBytes;
  readonly limits: Limits;
  readonly requestTimeoutMs: number;
  readonly traffic: { served(kind: "write" | "read" | "failed"): void };
  readonly ledger: LoadLedger;
  readonly holders: Holders;
  readonly timings: Timings;
  readonly serving: () => ServingGroup | null;
  /** Explains why `serving` returns null. */
  readonly whyNot: () => string;
  readonly isBehind: (unsentBytes: number) => boolean;
}

/** raftkv's own protocols name their socket, so that it counts as a connection of its user. */
export interface SocketClient extends ServiceClient {
  readonly socket?: Socket;
}

/** The state of one client, which all of its logins share. */
export class ClientState implements Caller, Reader {
  closed = false;
  /** The number of open watches in all of `watchSets`. */
  watches = 0;
  readonly options: ConnectionOptions;
  readonly admission: ClientAdmission;
  readonly kept: KeptAccount;
  readonly watchSets = new Set<WatchSet>();
  readonly seat: Seat | null;
  readonly #client: ServiceClient;

  constructor(options: ConnectionOptions, client: SocketClient) {
    this.options = options;
    this.#client = client;
    this.kept = client.kept ?? options.kept.account();
    this.seat = client.socket === undefined ? null : options.holders.seatOf(client.socket, this.kept);
    this.admission = new ClientAdmission(options.scheduler, (isFull) => client.onFull(isFull));
  }

  get name(): string {
    return this.#client.name ?? "";
  }

  get isBehind(): boolean {
    return this.options.isBehind(this.#client.unsentBytes);
  }

  permitted(call: WriteCall): void {
    if (call.isAbandoned) call.refused(unavailable("the client has gone"));
    else this.options.forwarder.add(call, this.admission.isLight);
  }

  ended(bytes: number): void {
    this.admission.ended(1, counted(bytes));
  }
}

/** Executes a client's requests with the permissions of one login (A2). */
export class Connection implements ServiceConnection {
  readonly #options: ConnectionOptions;
  readonly #client: ClientState;
  readonly #login: Login;
  /** The client's address and name, by which the history and the load figures know it. */
  readonly #label: string;
  readonly #meter: Meter;

  constructor(client: ClientState, login: Login) {
    this.#label = clientLabel(client.name, login.address);
    this.#options = client.options;
    this.#client = client;
    this.#login = login;
    this.#meter = new Meter(client.options.ledger, this.#label);
  }

  as(login: Login): ServiceConnection {
    const connection = new Connection(this.#client, login);
    // The connection counts from now on. If it may not stay, each of its requests is told why.
    connection.#whyUnseated();
    return connection;
  }

  write(command: Command, deadlineMs: number, answer: WriteAnswer, pending?: PendingCall): void {
    const caller = this.#client;
    if (caller.closed) return;
    const { authority, budget, commandLimits, holders, timings, traffic } = this.#options;
    const refusal = whyInvalid(command, commandLimits) ?? this.#whyUnseated();
    if (refusal !== null) return this.#refuse(answer, refusal);
    const beganMs = performance.now();
    const call = new WriteCall(command, {
      caller,
      user: this.#userNumber,
      // A node that cannot look the client up sends the label itself, which is the last argument. The label is dropped
      // on the way if the leader or the log cannot take it yet (F10).
      client: clientOf(command, this.#label, this.#options.serving(), this.#label),
      expiresAtMs: expiryOf(deadlineMs, this.#options, beganMs),
      pending,
      answer: authority.enabled ? this.#audited(answer) : answer,
      account: { budget, traffic, took: timings.write, beganMs },
    });
    this.#tally.request(true, call.commandBytes);
    const rate = holders.rateOf(this.#login);
    if (rate === null && caller.admission.tryStart(call.bytes, beganMs)) return this.#beginWrite(call);
    const begin = (): void => this.#beginWrite(call);
    if (rate === null) caller.admission.wait({ bytes: call.bytes, begin });
    else if (isUpkeep(command, holders.store)) caller.admission.admit({ bytes: call.bytes, begin });
    else
      this.#admitAt(
        rate,
        {
          bytes: call.bytes,
          writtenBytes: call.commandBytes,
          deadlineMs: call.expiresAtMs - beganMs,
          call: pending,
          begin,
        },
        answer,
      );
  }

  query<Result>(read: Read<Result>, pending?: PendingCall): void {
    if (this.#client.closed) return;
    const refusal = this.#whyUnseated();
    if (refusal !== null) return this.#refuse(read, refusal);
    this.#tally.request(false);
    const nowMs = performance.now();
    const rate = this.#options.holders.rateOf(this.#login);
    const { admission } = this.#client;
    if (rate === null && admission.tryStart(0, nowMs)) return this.#beginRead(read, nowMs);
    const begin = (): void => this.#beginRead(read, nowMs, hasEnded(pending));
    const deadlineMs = expiryOf(read.deadlineMs, this.#options, 0);
    if (rate === null) admission.wait({ bytes: 0, begin });
    else this.#admitAt(rate, { bytes: 0, writtenBytes: 0, deadlineMs, call: pending, begin }, read);
  }

  askLeader(request: WireRequest, onReply: (reply: Reply) => void, pending?: PendingCall): void {
    const caller = this.#client;
    if (caller.closed) return;
    const { authority, forwarder, serving, whyNot } = this.#options;
    const nowMs = performance.now();
    const call = new RequestCall(request, {
      caller,
      user: this.#userNumber,
      // A request on the wire begins with its id, its operation and its deadline.
      expiresAtMs: expiryOf(request[2], this.#options, nowMs),
      pending,
      onReply: (reply) => {
        this.#options.traffic.served(reply.op === REPLY_ERROR ? "failed" : "read");
        if (reply.op === REPLY_ERROR) authority.audit.refused(this.#login, reply as RequestRefusal);
        onReply(reply);
      },
    });
    this.#tally.request(call.changesMembers);
    const begin = (): void => {
      if (serving() === null) call.refused(unavailable(whyNot()));
      else forwarder.add(call, caller.admission.isLight);
    };
    const rate = OP_KINDS[request[1]] === "read" ? this.#options.holders.rateOf(this.#login) : null;
    if (rate === null) return caller.admission.admit({ bytes: 0, begin });
    const refused = (refusal: RequestRefusal): void =>
      onReply(decodedReply(refusalReply(request[0], refusal)));
    const deadlineMs = call.expiresAtMs - nowMs;
    this.#admitAt(rate, { bytes: 0, writtenBytes: 0, deadlineMs, call: pending, begin }, { refused });
  }

  watches(sink: WatchSink): WatchGroup {
    const client = this.#client;
    const { authority, forwarder, holders, limits, requestTimeoutMs, watches } = this.#options;
    const tenant = holders.tenantOf(this.#login, this.#label);
    const { watchesPerConnection: limit } = limits;
    const message = `${limit} watches are open on this connection`;
    const watchSet = new WatchSet(
      {
        watches,
        answered: forwarder.answered,
        replay: () => forwarder.answered.replay(performance.now() + requestTimeoutMs),
        login: this.#login,
        kept: client.kept,
        onDenied: (denial) => authority.audit.refused(this.#login, denial),
        whyNoMore: () =>
          client.watches < limit
            ? (this.#whyUnseated() ?? holders.whyNoMore(tenant, "watches"))
            : { code: "TOO_LARGE", message, limit },
        onEvents: (bytes) => this.#tally.sent(bytes),
        onCount: (change) => {
          client.watches += change;
          holders.watches.add(tenant.holder, change);
        },
        onClosed: (closed) => client.watchSets.delete(closed),
      },
      sink,
    );
    client.watchSets.add(watchSet);
    if (client.closed) watchSet.close();
    return watchSet;
  }

  async changeAuth(
    change: AuthChange,
    pending?: PendingCall,
  ): Promise<{ readonly authRevision: number } | RequestRefusal> {
    const { authority } = this.#options;
    const { audit } = authority;
    const actor = audit.actor(this.#login);
    const isWanted = (): boolean => !this.#client.closed && !hasEnded(pending);
    const command = await authority.prepare(change, this.#login, isWanted);
    if ("code" in command) {
      audit.refused(this.#login, command);
      return command;
    }
    const outcome = await new Promise<CommandResult | RequestRefusal>((resolve) => {
      this.write(command, 0, { done: resolve, refused: resolve }, pending);
    });
    if ("authRevision" in outcome) {
      audit.changed(actor, change, true);
      return outcome;
    }
    if (!("code" in outcome)) throw new Error(`a change of users was answered with a ${outcome.kind}`);
    if (outcome.code === "OUTCOME_UNKNOWN") audit.changed(actor, change, false);
    // Only the state machine's refusals have `facts`, and they still need a message.
    return "facts" in outcome ? refusalOf(outcome) : outcome;
  }

  queryAuth(query: AuthQuery, pending?: PendingCall): Promise<AuthView | RequestRefusal> {
    return new Promise((resolve) => {
      const read: Read<AuthView | RequestRefusal> = {
        // "anybody" skips the usual check. The permission depends on the query, so `answerQuery` checks it instead.
        needs: "anybody",
        linearizable: true,
        isLarge: true,
        deadlineMs: 0,
        run: ({ machine }) => answerQuery(query, this.#login, machine.users),
        send: (view) => {
          if ("code" in view) this.#options.authority.audit.refused(this.#login, view);
          resolve(view);
          return 0;
        },
        refused: resolve,
      };
      this.query(read, pending);
    });
  }

  close(): void {
    const client = this.#client;
    if (client.closed) return;
    client.closed = true;
    client.admission.close();
    for (const watchSet of client.watchSets) watchSet.close();
  }

  get #tally(): Tally {
    return this.#meter.of(this.#login);
  }

  get #userNumber(): number {
    return this.#login.numberIn(this.#options.authority.users());
  }

  #whyUnseated(): RequestRefusal | null {
    return this.#client.seat?.share(this.#login, this.#label) ?? null;
  }

  /** Refuses a request that has not been admitted. */
  #refuse(answer: Pick<WriteAnswer, "refused">, refusal: RequestRefusal): void {
    this.#options.traffic.served("failed");
    answer.refused(refusal);
  }

  #admitAt(
    rate: UserRate,
    request: Omit<RatedApplicant, "keep" | "refuse">,
    answer: Pick<WriteAnswer, "refused">,
  ): void {
    const refuse = (refusal: RequestRefusal): void => this.#refuse(answer, refusal);
    this.#client.admission.admitAt(rate, { ...request, keep: () => request.writtenBytes, refuse });
  }

  #beginWrite(call: WriteCall): void {
    const { budget, serving, whyNot } = this.#options;
    if (serving() === null) call.refused(unavailable(whyNot()));
    else budget.reserve(call);
  }

  #beginRead<Result>(protocolRead: Read<Result>, beganMs: number, isLate = false): void {
    const { forwarder, readPath } = this.#options;
    const expiresAtMs = expiryOf(protocolRead.deadlineMs, this.#options, beganMs);
    const read = new ClientRead(protocolRead, this.#client, this.#login, this.#tally);
    if (isLate) read.refused(TOO_LATE);
    else if (read.linearizable) readPath.serve(read, this.#client, beganMs, expiresAtMs);
    else {
      // Even a serializable read must reflect the writes that this member has already acknowledged (C10).
      forwarder.answered.whenApplied(
        expiresAtMs,
        () => readPath.serve(read, this.#client, beganMs, expiresAtMs),
        () => read.refused(NOT_SHOWN),
      );
    }
  }

  #audited(answer: WriteAnswer): WriteAnswer {
    const { audit } = this.#options.authority;
    return {
      done: (result) => {
        audit.applied(this.#login, result);
        answer.done(result);
      },
      refused: (refusal) => {
        audit.refused(this.#login, refusal);
        answer.refused(refusal);
      },
    };
  }
}

/** Adapts a protocol's `Read` to `ReadPath`, and does the client's accounting when the read ends. */
class ClientRead<Result> implements PathRead<Result> {
  readonly linearizable: boolean;
  readonly isLarge: boolean;
  readonly subject = null;
  readonly #read: Read<Result>;
  readonly #client: ClientState;
  readonly #login: Login;
  readonly #tally: Tally;

  constructor(read: Read<Result>, client: ClientState, login: Login, tally: Tally) {
    this.linearizable = read.linearizable;
    this.isLarge = read.isLarge;
    this.#read = read;
    this.#client = client;
    this.#login = login;
    this.#tally = tally;
  }

  denial(users: UsersView): RequestRefusal | null {
    return users.enabled ? authorize(this.#read.needs ?? "root", this.#login, users) : null;
  }

  run(data: ServingData): Result | Promise<Result> {
    return this.#read.run(data);
  }

  send(result: Result): number {
    this.#client.options.traffic.served("read");
    const bytes = this.#read.send(result);
    this.#tally.sent(bytes);
    this.#client.ended(0);
    return bytes;
  }

  discard(result: Result): void {
    this.#read.discard?.(result);
  }

  refused(refusal: RequestRefusal): void {
    const { authority, traffic } = this.#client.options;
    traffic.served("failed");
    authority.audit.refused(this.#login, refusal);
    this.#read.refused(refusal);
    this.#client.ended(0);
  }
}
