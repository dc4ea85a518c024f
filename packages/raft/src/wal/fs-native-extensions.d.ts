/** The part that is used of a package that ships no types. */
declare module "fs-native-extensions" {
  /**
   * Asks for a lock on the whole file, by default an exclusive one (an open-file-description lock on Linux, flock on macOS).
   * Returns false when another open file holds one that conflicts. Does not wait.
   */
  export function tryLock(fd: number, options?: { readonly shared?: boolean }): boolean;
}
