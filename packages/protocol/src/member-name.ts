const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;

/** The limit includes learners, witnesses and unstarted members, because every handshake lists them all (C7). */
export const MEMBERS_MAX = 32;

export function isMemberName(text: string): boolean {
  return NAME.test(text);
}
