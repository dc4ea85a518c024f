import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PATIENCE_MS, skipFor } from "@raftkv/kit";
import { expect } from "chai";
import { SETTINGS, environmentNameOf, formatHostPort, parseNodeOptions } from "@raftkv/node";
import { parse } from "yaml";
import { queueMetrics } from "@raftkv/client";
import { ERRORS } from "@raftkv/protocol";
import { EXIT } from "../../dist/base/errors.js";
import { createMetrics } from "../../dist/metrics/metrics.js";
import { NUMERIC_SETTINGS } from "../../dist/settings/numeric/table.js";
import { idleSource } from "../support/idle-metrics.js";

const CONTRIB = new URL("../../../../contrib/", import.meta.url);

function contrib(path: string): string {
  return readFileSync(new URL(path, CONTRIB), "utf8");
}

describe("contrib/docker", () => {
  interface Compose {
    readonly services: Readonly<
      Record<
        string,
        {
          readonly environment: Record<string, string>;
          readonly ports: string[];
          readonly restart: string;
          readonly build?: object;
        }
      >
    >;
  }
  const compose = parse(contrib("docker/compose.yaml"), { merge: true }) as Compose;
  const { client, ...services } = compose.services;
  const image = Object.fromEntries(
    [...contrib("docker/Dockerfile").matchAll(/^ENV (\w+)=(\S+)$/gm)].map(([, name = "", value = ""]) => [
      name,
      value,
    ]),
  );

  it("sets only known variables, which configure a cluster of three", () => {
    const known = new Set(Object.keys({ ...SETTINGS, ...NUMERIC_SETTINGS }).map(environmentNameOf));
    const nodes = Object.entries(services).map(([name, { environment, ports }]) => {
      const variables = { ...image, ...environment };
      expect(Object.keys(variables).filter((variable) => !known.has(variable))).to.deep.equal([]);
      const options = parseNodeOptions({}, variables);
      expect(options).to.include({ name, auto: true, dataDir: "/var/lib/raftkv" });
      // Nothing is encrypted, so only the host itself may reach the published port.
      expect(ports.join()).to.match(new RegExp(`^127\\.0\\.0\\.1:\\d+:${options.listenClient.port}$`));
      expect(options.advertiseClient.host).to.equal(name);
      expect(options.advertisePeer.host).to.equal(name);
      return options;
    });
    expect(nodes.map(({ name }) => name)).to.deep.equal(nodes[0]?.initialCluster.map(({ name }) => name));
    expect(nodes).to.have.length(3);
    const advertised = nodes.map(({ advertiseClient }) => formatHostPort(advertiseClient));
    expect(client?.environment["RAFTKV_ENDPOINTS"]).to.equal(advertised.join());
  });

  it("builds its image once", () => {
    expect(Object.values(compose.services).filter(({ build }) => build !== undefined)).to.have.length(1);
  });

  it("restarts its nodes after a reboot, although they exited cleanly", () => {
    for (const [name, { restart }] of Object.entries(services))
      expect(restart, name).to.equal("unless-stopped");
  });
});

describe("contrib/prometheus", () => {
  interface Rules {
    readonly groups: readonly {
      readonly rules: readonly { readonly alert: string; readonly expr: string }[];
    }[];
  }
  const rules = (parse(contrib("prometheus/alerts.yaml")) as Rules).groups.flatMap((group) => group.rules);

  for (const { alert, expr } of rules) {
    it(`${alert} uses only metrics and error codes that exist`, async () => {
      const ofQueues = await queueMetrics([]);
      const { registry } = createMetrics(idleSource());
      for (const [, found = ""] of expr.matchAll(/\b((?:raftkv|nodejs)_\w+)/g)) {
        const name = found.replace(/_(?:bucket|sum|count)$/, "");
        if (!ofQueues.includes(`# TYPE ${name} `))
          expect(registry.getSingleMetric(name), name).to.be.an("object");
      }
      expect(expr).to.match(/raftkv/);
      const codes = /code=~"([A-Z_|]+)"/.exec(expr)?.[1]?.split("|") ?? [];
      for (const code of codes) expect(ERRORS).to.have.property(code);
    });
  }
});

describe("contrib/systemd", () => {
  const unit = contrib("systemd/raftkv@.service");

  it("does not restart a node after an exit code that a restart cannot fix", () => {
    const codes = /^RestartPreventExitStatus=(.*)$/m.exec(unit)?.[1]?.split(" ").map(Number);
    expect(codes).to.have.members([EXIT.usage, EXIT.invariant, EXIT.inUse, EXIT.damaged, EXIT.removed]);
  });

  it("restarts a failed node without a limit, at least five seconds apart", () => {
    expect(unit).to.match(/^Restart=on-failure$/m);
    expect(unit).to.match(/^StartLimitIntervalSec=0$/m);
    expect(Number(/^RestartSec=(\d+)$/m.exec(unit)?.[1])).to.be.at.least(5);
  });

  it("lets only ExecStart fail, since no other command's exit status can prevent a restart", () => {
    // A "-" before the command makes systemd ignore its failure.
    expect(unit.match(/^Exec\w+(?==[^-])/gm)).to.deep.equal(["ExecStart"]);
  });

  it("waits for the mounts of the data directory that its README names", () => {
    const [, path = "none"] = /^RequiresMountsFor=(.*)$/m.exec(unit) ?? [];
    expect(contrib("README.md")).to.contain(`\`data-dir: ${path.replace("%i", "n1")}\``);
  });

  it("passes systemd-analyze verify", function () {
    const folder = mkdtempSync(join(tmpdir(), "raftkv-unit-"));
    /** Returns the exit code, and the lines about this unit. The machine's own units are loaded too, and may have warnings. */
    const verify = (text: string) => {
      const path = join(folder, "raftkv@.service");
      // systemd-analyze checks that the program exists.
      writeFileSync(path, text.replaceAll("/usr/local/bin/raftkv", process.execPath));
      const { status, output } = spawnSync("systemd-analyze", ["verify", "--man=no", path], {
        timeout: PATIENCE_MS,
      });
      return { status, lines: String(output).match(/^.*raftkv@.*$/gm) ?? [] };
    };
    try {
      const { status } = verify("[Service]\nExecStart=/usr/local/bin/raftkv\n");
      skipFor(this, status === 0 ? null : "systemd-analyze cannot verify a plain unit here");
      expect(verify(unit)).to.deep.equal({ status: 0, lines: [] });
      expect(verify(`${unit}\nMisspelt=yes\n`).lines).to.have.length(1);
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  });
});
