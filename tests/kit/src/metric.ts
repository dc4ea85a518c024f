import { httpGet } from "./http.js";

/** The value of a metric without labels of its own. @throws the node does not answer, or has no such metric. */
export async function metricOf(endpoint: string, name: string): Promise<number> {
  const { body } = await httpGet(endpoint, "/metrics");
  const found = new RegExp(`^${name}\\{[^}]*\\} (\\S+)$`, "m").exec(body)?.[1];
  if (found === undefined) throw new Error(`${endpoint} has no metric ${name}`);
  return Number(found);
}
