export { shellWord } from "@raftkv/node/visible-text";
