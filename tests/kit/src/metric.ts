import { httpGet } from "./http.js";

/** Returns the value of a metric that has a single series. @throws the node does not answer, or lacks the metric. */
export async function metricOf(endpoint: string, name: string): Promise<number> {
  return metricIn((await httpGet(endpoint, "/metrics")).body, name);
}

export function metricIn(page: string, name: string): number {
  const found = new RegExp(`^${name}\\{[^}]*\\} (\\S+)$`, "m").exec(page)?.[1];
  if (found === undefined) throw new Error(`the node has no metric ${name}`);
  return Number(found);
}
