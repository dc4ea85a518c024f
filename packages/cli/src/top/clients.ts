// The figures and the table of `raftkv top --clients`. Nodes count requests per "author": a user, a client name and an
// address. The entry whose address is null sums up the authors that did not fit into a node's list.
import { visible } from "@raftkv/node/visible-text";
import { HELD_KINDS, holdersTogether, loadBetween } from "@raftkv/node/internal/light";
import type { ClientLoad, HolderRow } from "@raftkv/node/internal/light";
import type { NodeSample } from "./sample.js";
import { shownCount, shownSize, styled, table } from "./view.js";
import type { Column, ViewSize } from "./view.js";

const MISSED_SAMPLE = "it did not answer when this interval began";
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
  /** Who holds what, whether active or not, with the largest holder first. */
  readonly holders: readonly HolderRow[];
  readonly missing: readonly { readonly name: string; readonly reason: string }[];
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
  const holdersByMember = new Map(
    now.flatMap(({ clients, row }) =>
      clients?.ok === true ? [[row.name ?? row.endpoint, clients.holders] as const] : [],
    ),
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
    holders: holdersTogether([...holdersByMember.values()].flatMap((holders) => holders ?? [])),
    missing: now.flatMap(({ clients, row }) => {
      const name = row.name ?? row.endpoint;
      if (clients?.ok === false) return { name, reason: clients.reason };
      // A rate takes two samples. The first screen has only one, of every member.
      const isLeftOut = before.length > 0 && !members.some((member) => member.name === row.name);
      return isLeftOut ? { name, reason: MISSED_SAMPLE } : [];
    }),
  };
}

function shownName(name: string | null): string {
  return name === null || name === "" ? "-" : visible(name);
}

export function clientLines({ clients, holders, missing }: ClientFigures, size: ViewSize): readonly string[] {
  const { columns, rows } = size;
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
  const holderColumns: readonly Column<HolderRow>[] = [
    {
      head: "holder",
      isText: true,
      cell: ({ address, name, user }) =>
        user === null ? `${cut(shownName(name))}, ${shownName(address)}` : cut(shownName(user)),
    },
    ...HELD_KINDS.map((kind) => ({ head: kind, cell: (row: HolderRow) => String(row[kind]) })),
  ];
  const holderLines = holders.length === 0 ? [] : ["", ...table(holderColumns, holders.slice(0, rows), size)];
  // The holders get up to half of a screen that is too small for both tables.
  const clientRows = Math.max(1, rows - notes.length - 1 - Math.min(holderLines.length, rows / 2));
  const idle = missing.length === 0 ? [styled("no client is active", size)] : [];
  const lines = clients.length === 0 ? idle : table(tableColumns, clients.slice(0, clientRows), size);
  return [...notes.map((note) => styled(note, size)), ...lines, ...holderLines].slice(0, rows);
}
