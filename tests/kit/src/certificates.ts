import { fileURLToPath } from "node:url";

/** Returns the path of a file in tests/certificates. */
export function pemFile(name: string): string {
  return fileURLToPath(new URL(`../../certificates/${name}.pem`, import.meta.url));
}
