import type { RouteChange } from "@raftkv/protocol/model";
import { invariant } from "@raftkv/store";
import type { Store } from "@raftkv/store";
import { CatalogFormatError } from "../errors.js";

/** A key range, [start, end), and the Raft group that owns it. */
export interface Route extends RouteChange {
  /** Starts at 1 and increases with each change to this route. */
  readonly version: number;
}

/** Maps key ranges to Raft groups. */
export interface Catalog {
  /** Starts at 1 and increases with each change. A change must state the version that it expects. */
  readonly version: number;
  readonly nextRouteId: number;
  /** Sorted by key. */
  readonly routes: readonly Route[];
}

export const CATALOG_STATE = "catalog";
/** The revision at which every node writes its first catalog. The first put then gets revision 2, as in etcd. */
export const CATALOG_REVISION = 1;

export const FIRST_CATALOG: Catalog = {
  version: 1,
  nextRouteId: 2,
  routes: [{ routeId: 1, start: new Uint8Array(), end: null, groupId: 1, version: 1 }],
};

/** Durably writes the first catalog unless the store has one (S6). Must be called before a group is attached. */
export async function bootstrapCatalog(store: Store): Promise<void> {
  if (store.state(CATALOG_STATE) !== null) return;
  invariant(store.revision === CATALOG_REVISION - 1, "only an empty store has no catalog");
  const { revision } = await store.applyMutations([
    { kind: "setState", name: CATALOG_STATE, value: encodeCatalog(FIRST_CATALOG) },
  ]);
  invariant(revision === CATALOG_REVISION, "the first catalog has the revision that is reserved for it");
}

/** Encodes the catalog as compact ASCII JSON with a fixed field order and hexadecimal keys. */
export function encodeCatalog(catalog: Catalog): Uint8Array {
  const text = JSON.stringify({
    version: catalog.version,
    nextRouteId: catalog.nextRouteId,
    routes: catalog.routes.map((route) => ({
      routeId: route.routeId,
      start: toHex(route.start),
      end: route.end === null ? null : toHex(route.end),
      groupId: route.groupId,
      version: route.version,
    })),
  });
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}

export function decodeCatalog(bytes: Uint8Array): Catalog {
  const text = Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw new CatalogFormatError(`the catalog is not valid JSON: ${text.slice(0, 80)}`, { cause });
  }
  const { version, nextRouteId, routes } = fieldsOf(value);
  if (!Array.isArray(routes)) throw new CatalogFormatError("the catalog has no list of routes");
  return {
    version: count(version, "version"),
    nextRouteId: count(nextRouteId, "nextRouteId"),
    routes: routes.map(decodeRoute),
  };
}

function decodeRoute(value: unknown): Route {
  const { routeId, start, end, groupId, version } = fieldsOf(value);
  return {
    routeId: count(routeId, "routeId"),
    start: fromHex(start),
    end: end === null ? null : fromHex(end),
    groupId: count(groupId, "groupId"),
    version: count(version, "version"),
  };
}

function fieldsOf(value: unknown): Record<string, unknown> {
  if (typeof value === "object" && value !== null) return value as Record<string, unknown>;
  throw new CatalogFormatError(`the catalog has ${JSON.stringify(value)} where an object is expected`);
}

function count(value: unknown, field: string): number {
  if (typeof value === "number" && Number.isSafeInteger(value) && value > 0) return value;
  throw new CatalogFormatError(
    `${field} in the catalog is ${JSON.stringify(value)}, expected a positive integer`,
  );
}

function toHex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

function fromHex(value: unknown): Uint8Array {
  if (typeof value !== "string" || !/^(?:[0-9a-f]{2})*$/.test(value)) {
    throw new CatalogFormatError(`a key in the catalog is ${JSON.stringify(value)}, expected hex digits`);
  }
  return Uint8Array.from({ length: value.length / 2 }, (_, i) =>
    Number.parseInt(value.slice(2 * i, 2 * i + 2), 16),
  );
}
