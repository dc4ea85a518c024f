// The catalog is a list of routes, each of which assigns a key range to a Raft group. A change lists all routes, and
// gives a new one the id 0.
import type { KeyRange, RouteChange } from "@raftkv/protocol/model";
import { compareBytes, isEmptyRange, rangesIntersect } from "@raftkv/base";
import type { Catalog, Route } from "./catalog.js";
import { refused } from "../command/result.js";
import type { Refused } from "../command/result.js";

/** Describes what is wrong with the routes, or returns null if they cover every key exactly once, in order. */
export function routesProblem(routes: readonly RouteChange[]): string | null {
  let expectedStart: Uint8Array | null = new Uint8Array();
  const ids = new Set<number>();
  for (const { routeId, start, end, groupId } of routes) {
    if (expectedStart === null) return "only the last route may be unbounded";
    if (compareBytes(start, expectedStart) !== 0) return "the routes leave a gap or overlap";
    if (isEmptyRange({ start, end })) return "a route has an empty range";
    if (groupId < 1) return "a route names no group";
    if (routeId !== 0 && ids.has(routeId)) return `route ${routeId} is listed twice`;
    ids.add(routeId);
    expectedStart = end;
  }
  return expectedStart === null ? null : "the last route must be unbounded";
}

/**
 * Returns the catalog after a change. The catalog and each changed route get a new version, and new routes get the next
 * ids. If two changes expect the same version, the first in the log wins.
 */
export function changedCatalog(
  catalog: Catalog,
  change: { readonly expectedVersion: number; readonly routes: readonly RouteChange[] },
): Catalog | Refused {
  const { version } = catalog;
  if (change.expectedVersion !== version) return refused("CATALOG_VERSION_CONFLICT", { version });
  if (routesProblem(change.routes) !== null) return refused("INVALID_ARGUMENT");
  const routesById = new Map(catalog.routes.map((route) => [route.routeId, route]));
  const routes: Route[] = [];
  let { nextRouteId } = catalog;
  for (const { routeId, start, end, groupId } of change.routes) {
    // The keys are copied, because the catalog outlives the entry's buffer.
    const keys = { start: Uint8Array.from(start), end: end === null ? null : Uint8Array.from(end) };
    const route = routesById.get(routeId);
    if (routeId === 0) {
      routes.push({ routeId: nextRouteId, ...keys, groupId, version: 1 });
      nextRouteId += 1;
    } else if (route === undefined) return refused("INVALID_ARGUMENT", { routeId });
    else if (isSameRoute(route, { start, end, groupId })) routes.push(route);
    else routes.push({ routeId, ...keys, groupId, version: route.version + 1 });
  }
  return { version: version + 1, nextRouteId, routes };
}

/** Returns null if the group owns all of `range`, otherwise a refusal naming the first other owner. */
export function wrongRoute(catalog: Catalog, groupId: number, range: KeyRange): Refused | null {
  for (const route of catalog.routes) {
    if (route.groupId === groupId || !rangesIntersect(route, range)) continue;
    return refused("WRONG_ROUTE", { catalogVersion: catalog.version, group: route.groupId });
  }
  return null;
}

export function ownsAllKeys(catalog: Catalog, groupId: number): boolean {
  return catalog.routes.every((route) => route.groupId === groupId);
}

function isSameRoute(
  route: Route,
  change: { readonly start: Uint8Array; readonly end: Uint8Array | null; readonly groupId: number },
): boolean {
  const { start, end, groupId } = change;
  const sameEnd = route.end === null || end === null ? route.end === end : compareBytes(route.end, end) === 0;
  return route.groupId === groupId && compareBytes(route.start, start) === 0 && sameEnd;
}
