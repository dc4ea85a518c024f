import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Result } from "./calls.js";

export type Session = Extract<Result<"session">, { state: "admitted" }>;

export const SessionContext = createContext<Session | null>(null);

/** A view is only rendered once its user has been admitted. */
export function useSession(): Session {
  return useContext(SessionContext) as Session;
}
