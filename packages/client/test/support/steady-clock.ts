/** The clock is read this often while the process runs. */
const READ_EVERY_MS = 4;
/** The clock advances by at most this much between two readings. */
const GAP_MS_MAX = 10;

let reader: NodeJS.Timeout | undefined;
let aheadMs = 0;

/**
 * Makes `performance.now()` skip the time in which the system does not run this process, until `cleanUp`. The fake
 * nodes pause together with the client, so a short deadline or lease would otherwise pass before they could answer.
 * Time spent in `standStill` still counts. Plain timers, such as the deadlines of `connect` and `lock`, keep to the
 * real time.
 */
export function hidePauses(): void {
  showPauses();
  const realNow = performance.now.bind(performance);
  let readAt = realNow();
  performance.now = () => {
    const now = realNow();
    aheadMs -= Math.max(0, now - readAt - GAP_MS_MAX);
    readAt = now;
    return now + aheadMs;
  };
  reader = setInterval(() => performance.now(), READ_EVERY_MS).unref();
}

/** Moves the clock of `hidePauses` on. */
export function skipTime(ms: number): void {
  aheadMs += ms;
}

/** Brings the real clock back. */
export function showPauses(): void {
  clearInterval(reader);
  Reflect.deleteProperty(performance, "now");
  aheadMs = 0;
}
