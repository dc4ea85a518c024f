// The copies of a program keep these keys below the name of their lock, where they are allowed to write.

/** The entry of a lock has this key, and no value. */
export const LOCK_ENTRY = /\/[\da-f]{14}$/;
export const COPIES = "/raftkv-copies/";

export const markKey = (lock: string): string => `${lock}/restarting`;
