/** The client library owes a program these process warnings in an outage, so under faults they are results. */
function isOfOutage({ code, message }: NodeJS.ErrnoException): boolean {
  // The warning about a limit on sessions or leases has the same code, so only the text tells them apart.
  return (
    code === "RAFTKV_LOCK_LOST" || (code === "RAFTKV_STILL_TRYING" && message.includes(" has failed for "))
  );
}

/** Adds those warnings to `notices` until the returned function is called. Node.js still prints any other. */
export function collectNotices(notices: string[]): () => void {
  const printers = process.listeners("warning");
  const listener = (warning: NodeJS.ErrnoException): void => {
    if (isOfOutage(warning)) notices.push(warning.message);
    else for (const print of printers) print(warning);
  };
  process.removeAllListeners("warning").on("warning", listener);
  return () => {
    process.off("warning", listener);
    for (const print of printers) process.on("warning", print);
  };
}
