// Decides whether saved results may be published.
import type { PageResults } from "./page.js";
import type { Measurement, Results } from "./results.js";
import { cellOf } from "./summary.js";

const ROUNDS_MIN = 3;
const SUSTAINED_SECONDS_MIN = 60;

/** Returns the reasons why the results are not a complete and sound measurement of one build. */
export function flawsOf(results: PageResults): string[] {
  const { calls, distance, failover, heavy, large, light, returning, sizes, sustained } = results;
  const names = Object.keys(results) as (keyof PageResults)[];
  const flaws = names.flatMap((name) => (results[name] === null ? [`${name} has no results`] : []));
  const builds = new Map<string, string[]>();
  for (const name of names) {
    const part = results[name];
    if (part === null) continue;
    const build = `source ${part.source ?? `unknown (${name})`} on Node.js ${part.machine.node}`;
    builds.set(build, [...(builds.get(build) ?? []), name]);
    const rounds = "settings" in part ? part.settings["rounds"] : "rounds" in part ? part.rounds : ROUNDS_MIN;
    if (Number(rounds) < ROUNDS_MIN) flaws.push(`${name} has fewer than ${ROUNDS_MIN} rounds`);
  }
  if (builds.size > 1) {
    const list = [...builds].map(([build, parts]) => `${parts.join(", ")} from ${build}`);
    flaws.push(`the results come from different builds: ${list.join("; ")}`);
  }
  const needs = {
    "sustained has less than a minute of each flood":
      sustained && sustained.rounds * sustained.seconds >= SUSTAINED_SECONDS_MIN,
    "light lacks etcd": light?.contestants.some(({ name }) => name === "etcd"),
    "light lacks Kubernetes": light?.kubernetes !== null,
    "calls lacks etcd or Redis": calls?.samples.some(
      ({ side, figures }) => side === "peer" && "session" in figures,
    ),
    "failover lacks etcd": failover?.trials.some(({ side }) => side === "etcd"),
    "failover has a trial without a write": failover?.trials.every(
      ({ outage }) => outage.firstAckMicros >= 0,
    ),
    "returning has a round in which the member did not catch up": returning?.runs.every(
      ({ caughtUpSeconds, scene }) => scene !== "small" || caughtUpSeconds !== null,
    ),
    "large lacks etcd": large?.samples.some(({ title }) => title.startsWith("etcd")),
    "distance lacks etcd": distance?.samples.some(({ side }) => side === "etcd"),
  };
  flaws.push(...Object.entries(needs).flatMap(([flaw, isMet]) => (isMet === false ? [flaw] : [])));
  flaws.push(...(sustained?.measurements.flatMap(flawsOfMeasurement) ?? []));
  return [...flaws, ...flawsOfLoads("sizes", sizes), ...flawsOfLoads("heavy", heavy)];
}

export function flawsOfMeasurement({ errors, side, synced, workload }: Measurement): string[] {
  const flaws = Object.entries(errors).map(([code, count]) => `${count} failed requests (${code})`);
  if (synced === false) flaws.push("too few syncs");
  return flaws.map((flaw) => `the load "${workload}" of ${side} has ${flaw}`);
}

function flawsOfLoads(part: string, results: Results | null): string[] {
  if (results === null) return [];
  return (["etcd", "raftkv", "grpc"] as const).flatMap((side) => {
    if (!results.sides.some(({ name }) => name === side)) return [`${part} lacks ${side}`];
    return results.workloads.flatMap(({ name }) => {
      const cell = cellOf(results, name, side);
      if (cell === null) return [`${part} lacks ${name} of ${side}`];
      if (cell.errors > 0) return [`${part} has ${cell.errors} failed requests in ${name} of ${side}`];
      return cell.synced === false ? [`${part} has too few syncs in ${name} of ${side}`] : [];
    });
  });
}
