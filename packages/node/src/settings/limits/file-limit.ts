import { readFileSync } from "node:fs";

/** The descriptors reserved for the log, the store, peers and Node.js itself. The history alone uses up to 600. */
const FILES_BESIDE = 1_500;
/** No connection limit is scaled below this number, because the node would then be useless. */
const CONNECTIONS_MIN = 16;
/** The reserve of connections may always take this many of `FILES_BESIDE`. */
const RESERVE_FILES_MIN = 64;

/** Returns the open-file limit, or null if unknown. Node.js raises the soft limit to the hard limit at startup. */
export function openFilesMax(limits: () => string = processLimits): number | null {
  let text: string;
  try {
    text = limits();
  } catch {
    return null;
  }
  const soft = /^Max open files\s+(\d+)/m.exec(text)?.[1];
  return soft === undefined ? null : Number(soft);
}

/** Returns how many tables of the history the store may keep open: a sixth of a low limit, and none of an unknown one. */
export function openTablesMax(filesMax = openFilesMax()): number {
  return Math.min(512, Math.floor((filesMax ?? 0) / 6));
}

/** The limits on client connections, each of which uses a file descriptor. */
export interface ConnectionLimits {
  readonly connections: number;
  readonly waitingConnections: number;
  readonly httpRequests: number;
}

/**
 * Scales the limits down to fit the open-file limit. Otherwise clients could use up the file descriptors, and a node
 * that cannot open a log file must exit (W1).
 */
export function withinFiles<T extends ConnectionLimits>(limits: T, filesMax: number | null): T {
  if (filesMax === null) return limits;
  const { connections, httpRequests, waitingConnections } = limits;
  const wanted = connections + waitingConnections + httpRequests;
  // Connections always get at least half of the descriptors, even if that leaves fewer than FILES_BESIDE.
  const spareFiles = Math.max(filesMax - FILES_BESIDE, filesMax >> 1);
  if (wanted <= spareFiles) return limits;
  const part = (count: number): number =>
    Math.max(Math.min(count, CONNECTIONS_MIN), Math.floor((count * spareFiles) / wanted));
  return {
    ...limits,
    connections: part(connections),
    waitingConnections: part(waitingConnections),
    httpRequests: part(httpRequests),
  };
}

/** Returns how many connections there may be with the reserve beyond the limit, which must fit the open files too. */
export function placesMax(
  { connections, httpRequests, waitingConnections }: ConnectionLimits,
  filesMax: number | null,
): number {
  const spareFiles = (filesMax ?? Infinity) - FILES_BESIDE - waitingConnections - httpRequests;
  return Math.max(spareFiles, connections + RESERVE_FILES_MIN);
}

function processLimits(): string {
  return readFileSync("/proc/self/limits", "utf8");
}
