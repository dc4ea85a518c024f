import { filePath } from "../given-path.js";
import { ConfigurationError, flagOf } from "../settings.js";
import { readCertificates } from "./certificates.js";
import type { CertificateFiles, NamedFile } from "./certificates.js";
import type { TlsFileName, TlsOptions } from "../node-options.js";
import type { Settings } from "../sources.js";

/**
 * Reads the TLS settings and loads the files, so that problems are reported before the node starts.
 * @throws {ConfigurationError} if a file is missing or invalid, or does not match the others.
 */
export function readTlsOptions(settings: Settings): TlsOptions {
  const clientCertificates = clientFiles(settings);
  const peerCertificates = peerFiles(settings);
  for (const files of [clientCertificates, peerCertificates]) if (files !== null) readCertificates(files);
  return { clientCertificates, peerCertificates };
}

function clientFiles(settings: Settings): CertificateFiles | null {
  const cert = fileOf(settings, "certFile");
  const key = fileOf(settings, "keyFile");
  const ca = fileOf(settings, "trustedCaFile");
  const isAuthOn = settings.isOn("clientCertAuth");
  // This names the setting, if any, that asks for client certificates, so that the errors below can cite it.
  const authSetting = isAuthOn ? settings.nameOf("clientCertAuth") : ca?.setting;
  if (cert === null && key === null) {
    if (authSetting === undefined) return null;
    throw missing("certFile", `without TLS there is nothing that ${authSetting} could do`);
  }
  if (isAuthOn && ca === null)
    throw missing("trustedCaFile", `the CA of which ${authSetting} wants clients to show a certificate`);
  // An operator who gives a CA probably wants clients to be verified. Require an explicit --client-cert-auth, true or
  // false, so that forgetting the flag does not silently admit every client.
  if (ca !== null && settings.given("clientCertAuth") === null)
    throw missing("clientCertAuth", `true or false, whether clients must show one of ${ca.setting}`);
  return { who: "clients", ...pairOf("certFile", cert, "keyFile", key), ca: isAuthOn ? ca : null };
}

function peerFiles(settings: Settings): CertificateFiles | null {
  const cert = fileOf(settings, "peerCertFile");
  const key = fileOf(settings, "peerKeyFile");
  const ca = fileOf(settings, "peerTrustedCaFile");
  if (cert === null && key === null && ca === null) return null;
  const pair = pairOf("peerCertFile", cert, "peerKeyFile", key);
  if (ca === null) throw missing("peerTrustedCaFile", "the CA of all members' certificates");
  return { who: "members", ...pair, ca };
}

function fileOf(settings: Settings, option: TlsFileName): NamedFile | null {
  const given = settings.given(option);
  if (given === null) return null;
  const { setting, text } = given;
  // The value may be a private key, so it must not be echoed in an error message.
  if (text.includes("-----BEGIN "))
    throw new ConfigurationError(setting, "-----BEGIN …", "the name of a file, not what is in it");
  // The path is made absolute now, because the working directory may change.
  return { setting, path: filePath(given) };
}

function pairOf(
  certOption: TlsFileName,
  cert: NamedFile | null,
  keyOption: TlsFileName,
  key: NamedFile | null,
): { readonly cert: NamedFile; readonly key: NamedFile } {
  if (cert === null) throw missing(certOption, `a certificate, to which ${flagOf(keyOption)} belongs`);
  if (key === null) throw missing(keyOption, `the private key of the certificate in ${cert.path}`);
  return { cert, key };
}

function missing(option: string, wanted: string): ConfigurationError {
  return new ConfigurationError(flagOf(option), null, wanted);
}
