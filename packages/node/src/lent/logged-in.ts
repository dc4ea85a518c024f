import type { Command, CommandResult } from "@raftkv/fsm";
import { REPLY_ERROR } from "@raftkv/protocol";
import type { AuthChange, AuthQuery, AuthView, Reply, WireRequest } from "@raftkv/protocol";
import type { Authority } from "../auth/authority.js";
import { judge } from "../auth/judge-read.js";
import type { Login } from "../auth/login.js";
import { answerQuery } from "../auth/queries.js";
import { refusalOf } from "../client/replies.js";
import type { RequestRefusal } from "../group/writes/log-proposal.js";
import type { Connection } from "./connection.js";
import type {
  LentConnection,
  LentData,
  LentOutlet,
  LentRead,
  LentWatches,
  ReadLeave,
  WriteAnswer,
} from "./lent-node.js";

/** Makes the requests of a connection as those of one login. Each is judged where those of the node's own protocol are (A2). */
export class LoggedIn implements LentConnection {
  readonly #connection: Connection;
  readonly #authority: Authority;
  readonly #login: Login;

  constructor(connection: Connection, authority: Authority, login: Login) {
    this.#connection = connection;
    this.#authority = authority;
    this.#login = login;
  }

  as(login: Login): LentConnection {
    return new LoggedIn(this.#connection, this.#authority, login);
  }

  write(command: Command, deadlineMs: number, answer: WriteAnswer): void {
    const told = this.#authority.enabled ? this.#audited(answer) : answer;
    this.#connection.write(command, deadlineMs, told, this.#user);
  }

  read(read: LentRead): void {
    this.#connection.read(new JudgedRead(read, this.#login, this.#authority));
  }

  askLeader(request: WireRequest, onReply: (reply: Reply) => void): void {
    const audited = (reply: Reply): void => {
      if (reply.op === REPLY_ERROR) this.#authority.audit.refused(this.#login, reply as RequestRefusal);
      onReply(reply);
    };
    this.#connection.askLeader(request, audited, this.#user);
  }

  watches(outlet: LentOutlet): LentWatches {
    return this.#connection.watches(outlet, this.#login);
  }

  async changeAuth(change: AuthChange): Promise<{ readonly authRevision: number } | RequestRefusal> {
    const { audit } = this.#authority;
    const actor = audit.actor(this.#login);
    const command = await this.#authority.prepare(change, this.#login, () => !this.#connection.closed);
    if ("code" in command) {
      audit.refused(this.#login, command);
      return command;
    }
    const outcome = await new Promise<CommandResult | RequestRefusal>((resolve) => {
      this.write(command, 0, { done: resolve, refused: resolve });
    });
    if ("authRevision" in outcome) {
      audit.changed(actor, change, true);
      return outcome;
    }
    if (!("code" in outcome)) throw new Error(`a change of users was answered with a ${outcome.kind}`);
    if (outcome.code === "OUTCOME_UNKNOWN") audit.changed(actor, change, false);
    return "facts" in outcome ? refusalOf(outcome) : outcome;
  }

  queryAuth(query: AuthQuery): Promise<AuthView | RequestRefusal> {
    return new Promise((resolve) => {
      const run = ({ machine }: LentData, leave: ReadLeave): number | null => {
        const view = answerQuery(query, this.#login, machine.users);
        if (!leave.holds()) return null;
        if ("code" in view) this.#authority.audit.refused(this.#login, view);
        resolve(view);
        return 0;
      };
      this.#connection.read({ linearizable: true, isLarge: true, deadlineMs: 0, run, refused: resolve });
    });
  }

  close(): void {
    this.#connection.close();
  }

  get #user(): number {
    return this.#login.numberIn(this.#authority.users());
  }

  #audited(answer: WriteAnswer): WriteAnswer {
    const { audit } = this.#authority;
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

class JudgedRead implements LentRead {
  readonly linearizable: boolean;
  readonly deadlineMs: number;
  readonly isLarge: boolean;
  readonly #read: LentRead;
  readonly #login: Login;
  readonly #authority: Authority;

  constructor(read: LentRead, login: Login, authority: Authority) {
    this.linearizable = read.linearizable;
    this.deadlineMs = read.deadlineMs;
    this.isLarge = read.isLarge;
    this.#read = read;
    this.#login = login;
    this.#authority = authority;
  }

  run(data: LentData, leave: ReadLeave): ReturnType<LentRead["run"]> {
    const denial = judge(this.#read.needs ?? "root", this.#login, data.machine.users);
    if (denial === null) return this.#read.run(data, leave);
    if (!leave.holds()) return null;
    this.#authority.audit.refused(this.#login, denial);
    this.#read.refused(denial);
    return 0;
  }

  refused(refusal: RequestRefusal): void {
    this.#read.refused(refusal);
  }
}
