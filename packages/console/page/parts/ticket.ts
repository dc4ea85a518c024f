// A tab keeps its login in its own storage, so the login ends with the tab. A log-out leaves a mark in the storage that
// all tabs share, where even a tab that is asleep or closed finds it later.
export const TICKET = "raftkv-ticket";
const LOG_OUT = "raftkv-log-out";

export function setTicket(ticket: string | null): void {
  if (ticket === null) sessionStorage.removeItem(TICKET);
  else sessionStorage.setItem(TICKET, ticket);
  sessionStorage.setItem(LOG_OUT, localStorage.getItem(LOG_OUT) ?? "");
}

/** Loads depend on the ticket, so that a new login replaces the errors of the one that has ended. */
export function currentTicket(): string | null {
  return sessionStorage.getItem(TICKET);
}

export function markLogOut(): void {
  localStorage.setItem(LOG_OUT, String(Math.random()));
}

/** Drops the ticket if any tab has logged out since this one logged in, and returns whether it did. */
export function dropEndedTicket(): boolean {
  const hasEnded = (sessionStorage.getItem(LOG_OUT) ?? "") !== (localStorage.getItem(LOG_OUT) ?? "");
  if (!hasEnded || currentTicket() === null) return false;
  setTicket(null);
  return true;
}
