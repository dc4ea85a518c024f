/** Helpers that parse paths and certificates, for commands that do not need to load the node. */
export { PemError, trusting, wholeCertificates } from "@raftkv/protocol/pem";
export { directoryPath, filePath } from "./settings/given-path.js";
export { demandMounted } from "./data-dir/disks/mount-marker.js";
export { ConfigurationError } from "./settings/settings.js";
