import { call, useCall } from "./parts/calls.js";
import type { Result } from "./parts/calls.js";
import { change } from "./parts/change.js";
import { number } from "./parts/format.js";
import { Await, Command, Confirm, Empty, Panel, Table, ask } from "./parts/notices.js";
import { useSession } from "./parts/session.js";
import { Escaped, Name } from "./parts/text.js";

type Member = Result<"members">[number];
type Permission = Result<"users">["roles"][number]["permissions"][number];

const ACCESS = { read: "read", write: "write", readwrite: "read and write", append: "append to" };
const CHANGES = {
  transferLeadership: {
    verb: "Make leader",
    effect: "Writes wait for a moment while the leader hands over.",
  },
  promote: { verb: "Promote", effect: "The member then votes, and counts toward the majority." },
};
/** These changes need a machine, a data directory or a password, so the page only shows their commands. */
const COMMANDS = [
  ["Add a member", "raftkv member add NAME --peer HOST:PORT"],
  ["Add one to promote here", "raftkv member add NAME --peer HOST:PORT --learner"],
  ["Replace one that has lost its data", "raftkv member replace NAME"],
  ["Remove a member", "raftkv member remove NAME"],
  ["Add a user", "raftkv user add NAME"],
  ["Let a role use a prefix", "raftkv role allow ROLE readwrite PREFIX --prefix"],
  ["Give a user a role", "raftkv user grant NAME ROLE"],
] as const;

export function Members() {
  return (
    <div class="stack">
      <MemberList />
      <div class="split">
        <Users />
        <Panel title="Commands">
          <Table headings={["To do this|third", "Type"]}>
            {COMMANDS.map(([purpose, command]) => (
              <tr key={command}>
                <td>{purpose}</td>
                <td>
                  <Command>{command}</Command>
                </td>
              </tr>
            ))}
          </Table>
        </Panel>
      </div>
    </div>
  );
}

function MemberList() {
  const { isReadOnly, isRoot } = useSession();
  const loaded = useCall("members", {}, { everyMs: 2_000 });
  // Only a current answer of the leader says who is alive.
  const asKnown = (member: Member): Member =>
    loaded.error === null && member.alive !== null
      ? member
      : { ...member, alive: null, leader: false, lag: null };
  const action = (member: Member) => {
    const kind = isRoot && !isReadOnly ? changeFor(member) : null;
    return kind && <button onClick={() => askTo(kind, member.name)}>{CHANGES[kind].verb}…</button>;
  };
  return (
    <Panel title="Members">
      <Await of={loaded}>
        {(members) => (
          <Table
            headings={[
              "Name",
              "Role",
              "Clients|wide-only",
              "Peers|wide-only",
              "Lag|number wide-only",
              "|number action",
            ]}
          >
            {members.map(asKnown).map((member) => (
              <tr key={member.name} class="tall">
                <td class="cut">{member.name}</td>
                <td>
                  <span class={member.leader ? "badge good" : "badge"}>{roleOf(member)}</span>{" "}
                  {member.alive !== true && member.role !== "unstarted" && (
                    <span class="badge bad">{member.alive === null ? "state unknown" : "down"}</span>
                  )}
                </td>
                <td class="mono cut wide-only">{member.client}</td>
                <td class="mono cut wide-only">{member.peer}</td>
                <td class="number wide-only">
                  {member.lag === null || member.alive === false ? "" : number(member.lag)}
                </td>
                <td class="number">{action(member)}</td>
              </tr>
            ))}
          </Table>
        )}
      </Await>
    </Panel>
  );
}

function askTo(kind: keyof typeof CHANGES, name: string): void {
  const role = kind === "promote" ? "a voter" : "the leader";
  // The leader makes these changes in its own time, so a look can show only that they have not been made yet.
  const look = async () => {
    const member = (await call("members", {})).find((each) => each.name === name);
    return (kind === "promote" ? member?.role === "voter" : member?.leader) || `It is not ${role} now.`;
  };
  const act = () => change(`${name} as ${role}`, () => call(kind, { name }), look);
  ask(
    <Confirm title={`Make ${name} ${role}?`} verb={CHANGES[kind].verb} act={act}>
      <p>{CHANGES[kind].effect}</p>
    </Confirm>,
  );
}

function roleOf({ alive, leader, role, witness }: Member): string {
  if (role !== "voter") return role === "learner" ? "learner" : "not started";
  return leader ? "leader" : witness ? "witness" : alive === true ? "follower" : "voter";
}

function changeFor({ alive, leader, role, witness }: Member): keyof typeof CHANGES | null {
  if (alive !== true) return null;
  return role === "learner" ? "promote" : leader || witness ? null : "transferLeadership";
}

function Users() {
  const loaded = useCall("users", {}, { everyMs: 15_000 });
  const state = loaded.data && (
    <span class="muted">
      {loaded.data.enabled ? "Logins are required" : "Users are off: anybody may do everything"}
    </span>
  );
  return (
    <Panel title="Users and roles" actions={state}>
      <Await of={loaded}>
        {({ roles, users }) => (
          <>
            {users.length === 0 ? (
              <Empty>
                There are no users. To begin: <Command>raftkv user add root</Command>
              </Empty>
            ) : (
              <Table headings={["User|third", "Roles"]}>
                {users.map(({ name, roles: granted }) => (
                  <tr key={name}>
                    <td>
                      <Escaped text={name} />
                    </td>
                    <td>
                      {granted.length === 0 ? (
                        <span class="muted">none</span>
                      ) : (
                        granted.map((role, at) => [at > 0 && ", ", <Escaped text={role} />])
                      )}
                    </td>
                  </tr>
                ))}
              </Table>
            )}
            {roles.length > 0 && (
              <Table headings={["Role|third", "May"]}>
                {roles.map(({ name, permissions }) => (
                  <tr key={name}>
                    <td>
                      <Escaped text={name} />
                    </td>
                    <td>
                      {name === "root"
                        ? "do everything"
                        : permissions.length === 0
                          ? "do nothing"
                          : permissions.map((each) => <Allowed {...each} />)}
                    </td>
                  </tr>
                ))}
              </Table>
            )}
          </>
        )}
      </Await>
    </Panel>
  );
}

function Allowed({ access, end, start }: Permission) {
  const key = (bytes: string) => <Name bytes={bytes} />;
  const isPrefix = end === start.slice(0, -1) + String.fromCharCode(start.charCodeAt(start.length - 1) + 1);
  const keys = (() => {
    if (end === null) return start <= "\0" ? "all keys" : ["the keys from ", key(start), " on"];
    if (end === `${start}\0`) return ["the key ", key(start)];
    return isPrefix ? ["the prefix ", key(start)] : ["the keys from ", key(start), " to before ", key(end)];
  })();
  return (
    <div>
      {ACCESS[access]} {keys}
    </div>
  );
}
