import type { ComponentChildren } from "preact";
import { duration, number, size, time } from "../parts/format.js";
import { Table } from "../parts/notices.js";
import { COMPACT } from "./plot.js";
import type { State } from "./plot.js";

type Member = State["members"][number];

const FIGURES = ["Lag", "Disk free", "Store", "Log", "Memory", "Version", "Clock", "Certificate"];
const NO_FIGURES = {
  late: "No answer in time: no figures",
  cutOff: "No connection: no figures",
  down: "No connection: no figures",
  answered: "",
};

export function MemberTable({ state }: { state: State }) {
  return (
    <section class="panel cluster-members" aria-label="Members">
      <Table headings={["Member", "Role", "State", ...FIGURES.map((name) => `${name}|number`)]}>
        {state.members.map((member) => (
          <Row key={member.name} member={member} state={state} />
        ))}
      </Table>
    </section>
  );
}

function Row({ member, state }: { member: Member; state: State }) {
  const { client, isWitness, name, role } = member;
  const finding = state.findings.find(({ about }) => about?.name === name);
  const cells = figuresOf(member, state.stampMs);
  // A member that is down or silent may follow nobody, so it is shown with its role in the configuration.
  const shownRole =
    role === "follower" && ["down", "late"].includes(member.state)
      ? "voter"
      : role === "unstarted"
        ? "new"
        : role;
  return (
    <tr>
      <td>
        <strong class="line cut" title={name}>
          {name}
        </strong>
        <span class="line cut muted address" title={client ?? undefined}>
          {client ?? "no address yet"}
        </span>
      </td>
      <td class={role === "leader" ? "leads" : undefined}>
        {isWitness && role !== "leader" ? "witness" : shownRole}
      </td>
      <td>
        <span class={`badge ${finding?.level ?? "good live"}`}>{finding?.about?.word ?? "up"}</span>
      </td>
      {cells.map((cell, at) => (
        <td key={at} class="number" data-label={FIGURES[at]}>
          {cell ?? <span class="muted">–</span>}
        </td>
      ))}
      {member.figures === null && (
        <td class="muted no-figures" colSpan={FIGURES.length - cells.length}>
          {NO_FIGURES[member.state]}
        </td>
      )}
    </tr>
  );
}

/** The leader knows the lag even of a member that does not answer. */
function figuresOf({ figures, lag }: Member, nowMs: number): ComponentChildren[] {
  const entries =
    lag === null ? null : (
      <span title="Log entries that the member lacks">
        {lag < 100_000 ? number(lag) : COMPACT.format(lag)}
      </span>
    );
  if (figures === null) return [entries];
  const { certificateEndMs, clockAheadMs, diskFreeBytes, isClockWrong, logBytes, memoryBytes, storeBytes } =
    figures;
  // Only the largest unit fits into the column.
  const offset = /^\S+ \S+/.exec(duration(Math.abs(clockAheadMs)))?.[0];
  return [
    entries,
    size(diskFreeBytes),
    storeBytes ? size(storeBytes) : null,
    logBytes === null ? null : size(logBytes),
    size(memoryBytes),
    figures.version,
    <span class={isClockWrong ? "badge warn" : undefined} title="Compared with the other members' clocks">
      {clockAheadMs === 0 ? "in step" : `${clockAheadMs > 0 ? "+" : "−"}${offset}`}
    </span>,
    certificateEndMs === null ? (
      <span class="muted">no TLS</span>
    ) : (
      <span title={`Valid until ${time(certificateEndMs)}`}>
        {certificateEndMs <= nowMs ? "expired" : time(certificateEndMs).slice(0, 10)}
      </span>
    ),
  ];
}
