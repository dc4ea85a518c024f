/** How the names of files and directories are read, and certificates, for a command that needs nothing else of a node. */
export { PemError, wholeCertificates } from "@raftkv/protocol/pem";
export { directoryPath, filePath } from "./settings/given-path.js";
export { demandMounted } from "./data-dir/mount-marker.js";
export { ConfigurationError } from "./settings/settings.js";
