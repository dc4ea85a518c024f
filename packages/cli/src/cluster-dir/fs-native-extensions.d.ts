/** The package ships no types, so the one function that we use is declared here. */
declare module "fs-native-extensions" {
  /** Tries to lock the whole file, by default exclusively (OFD lock on Linux, flock on macOS). Returns false if it is locked. */
  export function tryLock(fd: number, how?: { readonly shared: boolean }): boolean;
}
