import type { IncomingMessage, ServerResponse } from "node:http";
import type { Command, CommandResult, Rights, Viewer } from "@raftkv/fsm";
import type { AccessLevel, Login, Read, Service, ServiceConnection, ServiceData } from "@raftkv/node";
import { refusalOf } from "@raftkv/node";
import { REPLY_ERROR } from "@raftkv/protocol";
import type { Reply, WireRequest } from "@raftkv/protocol";
import { Refusal } from "./replies.js";

/** The page sends its login in a header, not in a cookie, so the browser never adds it to another site's request. */
const TICKET_HEADER = "raftkv-ticket";
/** A person is waiting, so a read gives up sooner than a program's would. */
const READ_DEADLINE_MS = 5_000;
const CALL_ERRORS = [Refusal, RangeError, TypeError];

/** The data that a read sees, with its user's permissions in that same state (A2). */
export interface View extends ServiceData {
  readonly rights: Rights;
  readonly viewer: Viewer;
  readonly isWanted: () => boolean;
}

/** The person behind one request. All requests go through the service with that person's login, like any client's. */
export class ConsoleUser {
  readonly service: Service;
  readonly login: Login;
  readonly #response: ServerResponse;
  #connection: ServiceConnection | null = null;

  private constructor(service: Service, login: Login, response: ServerResponse) {
    this.service = service;
    this.login = login;
    this.#response = response;
  }

  static async of(
    service: Service,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<ConsoleUser> {
    const socketLogin = service.auth.ofSocket(request.socket);
    const ticket = request.headers[TICKET_HEADER];
    const login = typeof ticket === "string" ? await service.auth.ofToken(socketLogin, ticket) : socketLogin;
    return new ConsoleUser(service, login ?? socketLogin.anonymous(), response);
  }

  get isWaiting(): boolean {
    return !this.#response.destroyed;
  }

  /** Unlike `admit`, this logs no denial. */
  get isAdmitted(): boolean {
    const users = this.service.data()?.machine.users;
    return users !== undefined && users.rightsOf(this.login.numberIn(users)) !== null;
  }

  get isRoot(): boolean {
    const users = this.service.data()?.machine.users;
    return users?.rightsOf(this.login.numberIn(users))?.isRoot === true;
  }

  /** Identifies the person for fair shares: by the account if there is one, and otherwise by the address. */
  get sender(): string {
    const userNumber = this.login.numberIn(this.service.data()?.machine.users ?? null);
    return userNumber === 0 ? this.login.address : `user ${userNumber}`;
  }

  get connection(): ServiceConnection {
    if (this.#connection !== null) return this.#connection;
    const connection = this.service.connect({ name: "console", unsentBytes: 0, onFull: () => undefined });
    if (this.isWaiting) this.#response.once("close", () => connection.close());
    else connection.close();
    return (this.#connection = connection.as(this.login));
  }

  /** Checks the login against this node's own state, so it works without a leader. @throws {Refusal} */
  admit(need: AccessLevel = "login"): void {
    const { auth } = this.service;
    // A node without data knows no users, and so cannot tell whether a login is needed.
    if (this.service.data() === null) throw new Refusal("UNAVAILABLE", "this node does not serve data");
    const denial = auth.refusalOf(this.login, need);
    if (denial !== null) throw Refusal.of(denial);
  }

  /** Runs a linearizable read. If `needs` is only a login, `run` must leave out whatever the user may not read. */
  read<Result>(needs: Read<Result>["needs"], run: (view: View) => Result | Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.connection.query<{ result: Result } | { error: Error }>({
        needs,
        linearizable: true,
        isLarge: true,
        deadlineMs: READ_DEADLINE_MS,
        run: async ({ machine, store }) => {
          const viewer = {
            user: this.login.numberIn(machine.users),
            originMs: Date.now() - machine.logTimeMs,
          };
          const rights = machine.users.rightsOf(viewer.user) as Rights;
          try {
            return { result: await run({ machine, store, rights, viewer, isWanted: () => this.isWaiting }) };
          } catch (error) {
            // The read path handles the store's errors, and stops the node for any other. A call's own error must not
            // stop the node, so it is returned as a result.
            const isInvalid = (error as { code?: unknown }).code === "INVALID_ARGUMENT";
            if (!isInvalid && !CALL_ERRORS.some((kind) => error instanceof kind)) throw error;
            return { error: error as Error };
          }
        },
        send(outcome) {
          if ("error" in outcome) reject(outcome.error);
          else resolve(outcome.result);
          return 0;
        },
        refused: (refusal) => reject(Refusal.of(refusal)),
      });
    });
  }

  /** Ends the request without a reply. The node passes none of its writes on any more. */
  abandon(): void {
    this.#response.destroy();
    this.#connection?.close();
  }

  write<Kind extends CommandResult["kind"]>(
    command: Command,
    kind: Kind,
  ): Promise<CommandResult & { kind: Kind }> {
    return new Promise((resolve, reject) => {
      this.connection.write(command, 0, {
        done(result) {
          if (result.kind === "refused") reject(Refusal.of(refusalOf(result)));
          else if (result.kind === kind) resolve(result as CommandResult & { kind: Kind });
          else reject(new Error(`a ${command.kind} was answered with a ${result.kind}`));
        },
        refused: (refusal) => reject(Refusal.of(refusal)),
      });
    });
  }

  askLeader<Answer extends Reply>(request: WireRequest): Promise<Answer> {
    return new Promise((resolve, reject) => {
      this.connection.askLeader(request, (reply) =>
        reply.op === REPLY_ERROR ? reject(Refusal.of(reply)) : resolve(reply as Answer),
      );
    });
  }
}
