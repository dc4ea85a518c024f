/** The client library owes a program these process warnings in an outage, so under faults they are results. */
const OF_OUTAGES: ReadonlySet<unknown> = new Set(["RAFTKV_LOCK_LOST", "RAFTKV_STILL_TRYING"]);

/** Adds those warnings to `notices` until the returned function is called. Node.js still prints any other. */
export function collectNotices(notices: string[]): () => void {
  const printers = process.listeners("warning");
  const listener = (warning: NodeJS.ErrnoException): void => {
    if (OF_OUTAGES.has(warning.code)) notices.push(warning.message);
    else for (const print of printers) print(warning);
  };
  process.removeAllListeners("warning").on("warning", listener);
  return () => {
    process.off("warning", listener);
    for (const print of printers) process.on("warning", print);
  };
}
