// Runs the services of contrib/docker/compose.yaml in the sandbox, with their own variables and health checks.
import assert from "node:assert/strict";
import { chownSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { connect } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { contribText } from "./manifests.js";
import { OWN_ADDRESS, outputOf } from "./sandbox.js";
import type { Container, Link, Sandbox } from "./sandbox.js";
import { forward } from "./one-address.js";
import type { Step } from "./rehearse-kubernetes.js";

interface Service {
  readonly entrypoint?: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  readonly healthcheck: { readonly test?: readonly string[] };
  readonly ports?: readonly string[];
  readonly volumes?: readonly string[];
}

/** The image's user is `node`. */
const USER = { uid: 1000, gid: 1000, extraGid: 1000 };
const WAIT = { limitMs: 120_000, everyMs: 1_000 };

export async function rehearseCompose(sandbox: Sandbox, step: Step): Promise<void> {
  const { services } = parse(contribText("docker/compose.yaml"), { merge: true }) as {
    readonly services: Readonly<Record<string, Service>> & { readonly client: Service };
  };
  const run = ({ entrypoint, environment, volumes = [] }: Service, link: Link, args: string[]): Container => {
    const mounts = volumes.map((volume) => {
      const [name = "", target = ""] = volume.split(":");
      const source = join(sandbox.directory, "volumes", name);
      // Docker gives a new volume the owner and mode of the image's directory.
      mkdirSync(source, { recursive: true, mode: 0o700 });
      chownSync(source, USER.uid, USER.gid);
      return { source, target, readOnly: false };
    });
    return sandbox.run({ link, entryPoint: entrypoint, args, env: environment, user: USER, mounts });
  };
  const { client, ...rest } = services;
  const nodes = Object.entries(rest).map(([name, service]) => {
    const link = sandbox.attach();
    sandbox.publish(name, link.address);
    return { name, service, link, container: run(service, link, []) };
  });

  await step("the compose file's nodes become healthy", async () => {
    for (const { container, link, name, service } of nodes) {
      const check = { ...service, entrypoint: service.healthcheck.test?.slice(1) ?? ["false"] };
      const isHealthy = async (): Promise<boolean> => {
        if ((await run(check, link, []).exited) === 0) return true;
        throw new Error(container.output());
      };
      await until(`the health of ${name}`, isHealthy, WAIT);
    }
  });
  await step("a container beside them writes, and so does the host through each published port", async () => {
    await outputOf(run(client, sandbox.attach(), ["kv", "put", "greeting", "hello"]));
    for (const { link, name, service } of nodes) {
      const [, published, port] = service.ports?.[0]?.split(":").map(Number) ?? [];
      const server = await forward(published as number, () => [{ host: link.address, port: port as number }]);
      const outside = await connect({ endpoints: [`${OWN_ADDRESS}:${published}`], timeoutMs: WAIT.limitMs });
      await outside.put(name, "from the host");
      assert.equal((await outside.get("greeting"))?.text(), "hello");
      await outside.close();
      server.close();
    }
  });
  for (const { container } of nodes) container.signal("SIGTERM");
  for (const { container } of nodes) await outputOf(container);
}
