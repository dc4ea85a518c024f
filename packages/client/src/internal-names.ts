// This is the light part of ./internal, which looks up host names and recognizes misspelt names for the command.
export { NameBook, endLookupsWith, lookupBy, systemLookup } from "@raftkv/protocol/internal/names";
export { mistakenName } from "@raftkv/protocol/options";
