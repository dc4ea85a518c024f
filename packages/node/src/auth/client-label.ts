import type { ClientRef, Command } from "@raftkv/fsm";
import { COMMAND_KINDS } from "@raftkv/fsm";
import { readableData } from "../group/serving.js";
import type { ServingGroup } from "../group/serving.js";

const NAME_BYTES_MAX = 64;
/** Matches the end of a default name, alone or in a label. */
export const PROCESS_ID = /(?<=^(?:\S* )?raftkv-client)-\d+$/;

/**
 * Returns the text by which the cluster knows a client: its address, a space and its name. The process id in a default
 * name is dropped, because every restart of a program would otherwise be a new client.
 */
export function clientLabel(name: string, address: string): string {
  return processLabel(name, address).replace(PROCESS_ID, "");
}

/** Returns the label with the process id, by which a node counts the load. */
export function processLabel(name: string, address: string): string {
  const bytes = Buffer.alloc(NAME_BYTES_MAX);
  const { written } = new TextEncoder().encodeInto(name, bytes);
  const plain = address.replace(/^::ffff:(?=\d+\.)/, "").replaceAll(" ", "");
  return `${plain} ${bytes.toString("utf8", 0, written)}`;
}

/**
 * Returns how a log entry names the client, so that the history can show it as the author. That is the client's number
 * if the cluster knows the label already, and otherwise the label itself. It is 0 if the entry names no author.
 * @param withoutData is returned on a node that cannot look the client up, such as a witness.
 */
export function clientOf(
  { kind }: Command,
  label: string | undefined,
  serving: ServingGroup | null,
  withoutData: ClientRef = 0,
): ClientRef {
  if (label === undefined || !COMMAND_KINDS[kind].hasAuthor) return 0;
  return readableData(serving)?.machine.past.clientOf(label) ?? withoutData;
}
