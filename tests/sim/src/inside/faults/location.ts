import type { BucketRequest, Trouble } from "@raftkv/kit/sim";
import { drawMs, last, tell, victims } from "./fault.js";
import type { Fault, Scene } from "./fault.js";

const KINDS: readonly Trouble["kind"][] = [
  "fails",
  "hangs",
  "is slow",
  "loses replies",
  "lands late",
  "breaks off",
];
const CODES = ["BACKUP_UNAVAILABLE", "BACKUP_UNAVAILABLE", "BACKUP_DENIED", "BACKUP_FULL", "BACKUP_MISSING"];

/** The backup's location has one trouble after another, so that every other fault meets them. */
export const location: Fault = {
  name: "location",
  isStanding: true,
  async strike(scene) {
    while (scene.plan.hasBackup && !scene.over.aborted) {
      const end = scene.cluster.world.bucket.impair(drawTrouble(scene));
      await last(scene, 2 * drawMs(scene));
      end();
      tell(scene, "the location works");
      await last(scene);
    }
  },
};

function drawTrouble(scene: Scene): Trouble {
  const { random } = scene;
  const [kind, code, share] = [random.pick(KINDS), random.pick(CODES), random.pick([0.1, 0.5, 1, 1])];
  const names = random.chance(0.7) ? null : victims(scene);
  const folder = random.pick(["", "", "", "/log", "/snapshots", "/parts"]);
  const onlyChanges = random.chance(0.4);
  const what = `${100 * share} % of the ${onlyChanges ? "changes" : "requests"} in ${folder || "/"}`;
  tell(scene, `the location ${kind} for ${what} by ${names?.join(" ") ?? "all"}`);
  const hits = (request: BucketRequest): boolean =>
    (names?.includes(request.machine.name) ?? true) &&
    request.names.some((name) => name.includes(folder)) &&
    (!onlyChanges || request.kind === "put" || request.kind === "remove") &&
    random.chance(share);
  return { kind, code, hits };
}
