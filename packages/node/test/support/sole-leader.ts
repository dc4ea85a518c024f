// A real group of one, with its log, store and state machine, for the parts that stand on a group.
import type { Command, CommandResult, UsersChange } from "@raftkv/fsm";
import { LOG_FORMAT, NO_SESSION, encodedSize } from "@raftkv/fsm";
import { until } from "@raftkv/kit";
import type { Permission } from "@raftkv/protocol";
import { expect } from "chai";
import { mock } from "node:test";
import { Login } from "../../dist/auth/login.js";
import { newSecret } from "../../dist/auth/passwords/scrypt.js";
import type { ServingData, ServingGroup } from "../../dist/group/serving.js";
import { entryBytes } from "../../dist/group/writes/entry-bodies.js";
import { parseNodeOptions } from "../../dist/settings/options.js";
import { LoneMember } from "./lone-member.js";
import { logProposal } from "./proposals.js";

export const NODE_OPTIONS = parseNodeOptions(
  { name: "n1", dataDir: "unused", listenClient: "127.0.0.1:7401", listenPeer: "127.0.0.1:7501" },
  {},
);

export interface SoleLeader extends ServingData {
  readonly serving: ServingGroup;
  /** Applies the commands, and returns their results. A refusal fails the test. */
  write(this: void, ...commands: Command[]): Promise<CommandResult[]>;
}

/** Opens a group that leads in the newest log format, and knows the time. It gets no further ticks. */
export async function openSoleLeader(): Promise<SoleLeader> {
  const { group } = await LoneMember.open({ logFormatOf: () => LOG_FORMAT }, { isAlone: true });
  const { data } = group;
  const store = data?.replica.store;
  if (!data || !store) throw new Error("the member has no store");
  await until("it leads", () => {
    group.tick(performance.now(), 1);
    return data.logFormat === LOG_FORMAT && group.time.isSettled && group.pendingWrites === 0;
  });
  const writeOne = (command: Command) =>
    new Promise<CommandResult>((applied, refused) => {
      const bytes = entryBytes(encodedSize(command, NO_SESSION));
      group.propose(logProposal({ command, bytes, applied, refused }));
    });
  async function write(...commands: Command[]): Promise<CommandResult[]> {
    const results = await Promise.all(commands.map(writeOne));
    expect(results.filter(({ kind }) => kind === "refused")).to.deep.equal([]);
    return results;
  }
  return {
    group,
    store,
    machine: data.replica.machine,
    serving: { group, store, data, calls: "all" },
    write,
  };
}

/** Opens one leader for all tests of a suite, and undoes what each of them has mocked. */
export function soleLeader(
  prepare = async (_leader: SoleLeader): Promise<unknown> => null,
): () => SoleLeader {
  let leader: SoleLeader;
  before(async () => {
    leader = await openSoleLeader();
    await prepare(leader);
  });
  afterEach(() => mock.reset());
  return () => leader;
}

/** Turns authentication on, with root and with ann, who has these permissions. Returns their logins. */
export async function addUsers({ machine, write }: SoleLeader, ...permissions: Permission[]) {
  const secret = newSecret("");
  const changes: UsersChange[] = [
    { kind: "userAdd", name: "root", secret },
    { kind: "userGrant", name: "root", role: "root" },
    { kind: "userAdd", name: "ann", secret },
    { kind: "roleAdd", name: "app" },
    { kind: "userGrant", name: "ann", role: "app" },
    ...permissions.map((permission) => ({ kind: "roleAllow", name: "app", permission }) as const),
    { kind: "enable" },
  ];
  await write(...changes.map((change) => ({ kind: "authChange", change }) as const));
  const loginOf = (name: string) => new Login("", machine.users.named(name)?.number ?? 0);
  return { root: loginOf("root"), ann: loginOf("ann") };
}
