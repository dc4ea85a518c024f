import { performance } from "@raftkv/protocol/timers";

/** Stops the product's monotonic clock at 0 for each test of a suite. A test moves it by setting `nowMs`. */
export function stoppedClock(): { nowMs: number } {
  const clock = { nowMs: 0 };
  const real = { ...performance };
  beforeEach(() => {
    clock.nowMs = 0;
    performance.now = () => clock.nowMs;
  });
  afterEach(() => void Object.assign(performance, real));
  return clock;
}
