/** The package ships no types, so this declares the one function that the log uses. */
declare module "fs-native-extensions" {
  /**
   * Tries to lock the whole file, exclusively by default, and returns false on a conflict instead of waiting. Uses an
   * open file description lock on Linux and flock on macOS.
   */
  export function tryLock(fd: number, options?: { readonly shared?: boolean }): boolean;
}
