/** The package ships no types, so the one function that we use is declared here. */
declare module "fs-native-extensions" {
  /**
   * Tries to lock the whole file exclusively (an open-file-description lock on Linux, flock on macOS). Returns false
   * without waiting if the file is already locked.
   */
  export function tryLock(fd: number): boolean;
}
