/** Passes `parts` off as the type that the caller expects. It needs only the members that the code under test uses. */
export function standIn<T>(parts: object): NonNullable<T> {
  return parts as NonNullable<T>;
}
