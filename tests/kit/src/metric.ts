import { httpGet } from "./http.js";

/** Returns the value of a metric that has a single series. @throws the node does not answer, or lacks the metric. */
export async function metricOf(endpoint: string, name: string): Promise<number> {
  const { body } = await httpGet(endpoint, "/metrics");
  const found = new RegExp(`^${name}\\{[^}]*\\} (\\S+)$`, "m").exec(body)?.[1];
  if (found === undefined) throw new Error(`${endpoint} has no metric ${name}`);
  return Number(found);
}
