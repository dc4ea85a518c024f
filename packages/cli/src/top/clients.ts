// The figures and the table of `raftkv top --clients`. Nodes count requests per "author": a user, a client name and an
// address. The entry whose address is null sums up the authors for whom a node had no room.
import { visible } from "@raftkv/node/visible-text";
import { loadBetween } from "@raftkv/node/internal/light";
import type { ClientLoad } from "@raftkv/node/internal/light";
import { httpRequest, probeReason } from "../connect/probe.js";
import type { Probe, Question } from "../connect/probe.js";
import type { NodeRow } from "../connect/node-table.js";
import type { NodeSample } from "./sample.js";
import { shownCount, shownSize, table } from "./view.js";
import type { Column, ViewSize } from "./view.js";

const TOO_OLD = "it runs a version before 0.4.0, which counts no clients: upgrade it";
/** A longer name is cut, so that it cannot push the figures off the screen. */
const NAME_WIDTH_MAX = 32;

interface ClientRates extends Pick<ClientLoad, "user" | "name" | "address"> {
  readonly writesPerSecond: number;
  readonly readsPerSecond: number;
  readonly bytesInPerSecond: number;
  readonly bytesOutPerSecond: number;
}

export interface ClientFigures {
  /** The authors that were active in the interval, with the most requests first. */
  readonly clients: readonly ClientRates[];
  readonly missing: readonly { readonly name: string; readonly reason: string }[];
}

export async function probeClients(row: NodeRow, question: Question): Promise<Probe<readonly ClientLoad[]>> {
  if (row.status === null) return { ok: false, reason: row.reason ?? "it is down" };
  if (row.status.witness) return { ok: true, value: [] };
  const answer = await httpRequest(row.route, "/v1/clients", question);
  if (!answer.ok) return answer;
  const { body, status } = answer.value;
  if (status !== 200)
    return { ok: false, reason: status === 404 ? TOO_OLD : (probeReason(body) ?? `HTTP ${status}`) };
  try {
    const { clients } = JSON.parse(body) as { clients: unknown };
    if (Array.isArray(clients)) return { ok: true, value: clients as ClientLoad[] };
  } catch {
    // A body that is not a JSON object is reported below.
  }
  return { ok: false, reason: "its answer lists no clients" };
}

export function clientFiguresOf(before: readonly NodeSample[], now: readonly NodeSample[]): ClientFigures {
  const spans = now.flatMap(({ atMs, clients, row }) => {
    const earlierSample = before.find((sample) => sample.row.endpoint === row.endpoint);
    if (clients?.ok !== true || earlierSample?.clients?.ok !== true) return [];
    // The counts of a restarted node are all new.
    const from = earlierSample.row.status?.pid === row.status?.pid ? earlierSample.clients.value : [];
    return { name: row.name, from, to: clients.value, seconds: (atMs - earlierSample.atMs) / 1_000 };
  });
  // Two endpoints may lead to the same member.
  const members = [...new Map(spans.map((span) => [span.name, span])).values()];
  const seconds = members.reduce((sum, span) => sum + span.seconds, 0) / members.length;
  const intervalLoads = loadBetween(
    members.flatMap(({ from }) => from),
    members.flatMap(({ to }) => to),
  );
  return {
    clients: intervalLoads
      .filter(({ bytesOut, reads, writes }) => reads + writes + bytesOut > 0)
      .map(({ bytesIn, bytesOut, reads, writes, ...author }) => ({
        ...author,
        writesPerSecond: writes / seconds,
        readsPerSecond: reads / seconds,
        bytesInPerSecond: bytesIn / seconds,
        bytesOutPerSecond: bytesOut / seconds,
      })),
    missing: now.flatMap(({ clients, row }) =>
      clients?.ok === false ? { name: row.name ?? row.endpoint, reason: clients.reason } : [],
    ),
  };
}

function shownName(name: string | null): string {
  return name === null || name === "" ? "-" : visible(name);
}

export function clientLines(
  { clients, missing }: ClientFigures,
  { columns, rows }: ViewSize,
): readonly string[] {
  const cut = (name: string): string =>
    columns === Infinity || name.length <= NAME_WIDTH_MAX ? name : `${name.slice(0, NAME_WIDTH_MAX - 1)}…`;
  const tableColumns: readonly Column<ClientRates>[] = [
    {
      head: "client",
      isText: true,
      cell: ({ address, name }) => (address === null ? "(others)" : cut(shownName(name))),
    },
    { head: "writes/s", cell: ({ writesPerSecond }) => shownCount(writesPerSecond) },
    { head: "reads/s", cell: ({ readsPerSecond }) => shownCount(readsPerSecond) },
    { head: "address", isText: true, cell: ({ address }) => shownName(address) },
    { head: "user", isText: true, cell: ({ user }) => cut(shownName(user)) },
    { head: "in/s", cell: ({ bytesInPerSecond }) => shownSize(bytesInPerSecond) },
    { head: "out/s", cell: ({ bytesOutPerSecond }) => shownSize(bytesOutPerSecond) },
  ];
  const notes = missing.map(({ name, reason }) => visible(`the clients of ${name} are missing: ${reason}`));
  const lines =
    clients.length === 0 ? ["no client is active"] : table(tableColumns, clients.slice(0, rows), columns);
  return [...notes, ...lines].slice(0, rows).map((line) => line.trimEnd().slice(0, columns));
}
