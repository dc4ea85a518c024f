export const TICKET = "raftkv-ticket";

/** The login lasts as long as the browser's tab. */
export function setTicket(ticket: string | null): void {
  if (ticket === null) sessionStorage.removeItem(TICKET);
  else sessionStorage.setItem(TICKET, ticket);
}

/** Loads depend on the ticket, so that a new login replaces the errors of the one that has ended. */
export function currentTicket(): string | null {
  return sessionStorage.getItem(TICKET);
}
