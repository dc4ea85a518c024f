import { Gauge } from "prom-client";
import type { Registry } from "prom-client";

export interface ShownCertificate {
  readonly certificateExpiresAtMs: number | null;
}

/** An address without a certificate gets no sample, because 0 would mean that the certificate expired in 1970. */
export function registerCertificateMetric(
  registry: Registry,
  addresses: Readonly<Record<"client" | "peer", () => ShownCertificate>>,
): void {
  const metric = new Gauge({
    name: "raftkv_certificate_expiry_timestamp_seconds",
    help: "When the certificate of an address expires, in seconds since 1970",
    labelNames: ["address"],
    registers: [],
    collect() {
      for (const address of ["client", "peer"] as const) {
        const expiresAtMs = addresses[address]().certificateExpiresAtMs;
        if (expiresAtMs !== null) this.set({ address }, expiresAtMs / 1_000);
      }
    },
  });
  registry.registerMetric(metric);
}
