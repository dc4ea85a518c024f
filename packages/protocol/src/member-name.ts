const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;

/** The maximum number of members of any role. The limit exists because every handshake lists all members (C7). */
export const MEMBERS_MAX = 32;

export function isMemberName(text: string): boolean {
  return NAME.test(text);
}
