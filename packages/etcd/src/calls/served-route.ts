import type { Route } from "./call.js";
import { STATUS } from "../wire/status.js";

const CODE_NAMES = Object.keys(STATUS);

/** A route, with the number of its finished calls for each status code, for the metrics. */
export class ServedRoute {
  readonly route: Route;
  readonly #counts = new Float64Array(CODE_NAMES.length);

  constructor(route: Route) {
    this.route = route;
  }

  ended(code: number): void {
    this.#counts[code] = (this.#counts[code] ?? 0) + 1;
  }

  counts(): { method: string; code: string; count: number }[] {
    const method = this.route.method.path.slice(1);
    return CODE_NAMES.map((code, at) => ({ method, code, count: this.#counts[at] ?? 0 })).filter(
      ({ count }) => count > 0,
    );
  }
}
