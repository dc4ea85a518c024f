import { CERTIFICATE_REFUSED, tlsFaultOf, tlsFaultOfAnswer } from "@raftkv/protocol";
import { expect } from "chai";

/** Builds an error message in the form that Node.js takes over from OpenSSL. */
const openSsl = (reason: string): string =>
  `80EB9A:error:0A00045C:SSL routines:ssl3_read_bytes:${reason}:../deps/openssl/x.c:1605:SSL alert number 116`;

describe("tlsFaultOf", () => {
  for (const [code, message, kind] of [
    ["SELF_SIGNED_CERT_IN_CHAIN", "self-signed certificate in certificate chain", "untrusted"],
    ["UNABLE_TO_VERIFY_LEAF_SIGNATURE", "unable to verify the first certificate", "untrusted"],
    ["CERT_HAS_EXPIRED", "certificate has expired", "untrusted"],
    ["ERR_TLS_CERT_ALTNAME_INVALID", "Hostname/IP does not match certificate's altnames", "untrusted"],
    ["ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED", openSsl("tlsv13 alert certificate required"), "refused"],
    ["ERR_SSL_TLSV1_ALERT_UNKNOWN_CA", openSsl("tlsv1 alert unknown ca"), "refused"],
    ["ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE", openSsl("sslv3 alert bad certificate"), "refused"],
    ["ERR_SSL_WRONG_VERSION_NUMBER", openSsl("wrong version number"), "plain"],
    // Node.js reports this form if the request has already been written.
    ["EPROTO", `write EPROTO ${openSsl("wrong version number")}`, "plain"],
  ] as const) {
    it(`classifies ${code} as ${kind}`, () => {
      const fault = tlsFaultOf(Object.assign(new Error(message), { code }));
      expect(fault?.kind).to.equal(kind);
      expect(fault?.why).not.to.contain("SSL routines");
    });
  }

  it("returns null for any other error", () => {
    for (const code of ["ECONNREFUSED", "ECONNRESET", "ERR_SSL_DECRYPTION_FAILED", undefined])
      expect(tlsFaultOf(Object.assign(new Error("socket hang up"), { code }))).to.equal(null);
  });

  it("tlsFaultOfAnswer recognizes a refused certificate by the reason phrase, not by status 403 alone", () => {
    const refusal = tlsFaultOfAnswer(403, `${CERTIFICATE_REFUSED}none was shown`);
    expect(refusal).to.deep.equal({ kind: "refused", why: "none was shown" });
    expect(tlsFaultOfAnswer(403, "Forbidden")).to.equal(null);
  });
});
