// Follows docs/deploy.md, and the pages that it leads to, on three servers and an operator's machine.
import { PREVIOUS } from "../builds.js";
import { block } from "../guide.js";
import type { Machine } from "../machines/machine.js";
import type { Step } from "../steps.js";
import { holds, installCommand, isWhole, refusesStranger } from "./part.js";
import type { Ground, Part } from "./part.js";

const DEPLOY = "docs/deploy.md";
const TROUBLESHOOT = "docs/troubleshoot.md";
const BACKUP = "/mnt/backups/shop";
const DATA = "/var/lib/raftkv/n3";
const GREETS = holds("raftkv", "greeting", "hello");
const isBackedUp = (key: string): string => `raftkv export --snapshot ${BACKUP} ${key} | grep '"${key}"'`;

/** Returns a script that mounts a folder like a disk or a share, now and at each boot. */
function mountAt(point: string, folder: string): string {
  return `mkdir -p ${point} ${folder}/lost+found; sed -i '\\| ${point} |d' /etc/fstab
    echo '${folder} ${point} none bind' >>/etc/fstab; systemctl daemon-reload; mount ${point}`;
}

/** Returns a script that gives a machine the unit that it would have kept from before 0.6.0. */
function withOldUnit(name: string): string {
  return `cd /etc/systemd/system; sed -i -E '/^(ExecStartPre|RestartForceExitStatus)=/d' raftkv@.service
    printf '[Service]\\nReadWritePaths=-${BACKUP}\\nUMask=0007\\n' >raftkv@${name}.service.d/backup.conf
    systemctl daemon-reload; systemctl restart raftkv@${name}`;
}

function steps({ boot, builds, layers }: Ground): Step[] {
  let desk: Machine;
  let servers: [Machine, Machine, Machine];
  let share = 1;
  const onAll = (script: string): Promise<unknown> =>
    Promise.all([desk, ...servers].map((one) => one.run(script)));
  const mountShare = (): string => mountAt("/mnt/backups", `/srv/shares/${share}`);

  async function newMachines(version: "current" | "previous"): Promise<void> {
    const { current, previous } = await builds();
    const mounts = {
      "/opt/clone": current.clone,
      "/opt/current": await current.installed(),
      "/opt/previous": await previous.installed(),
      "/srv/shares": layers.site.folder("shares"),
    };
    const hardware = { layers: await layers.of("server"), mounts };
    const server = (n: number): Promise<Machine> =>
      boot({ ...hardware, name: `n${n}`, address: `10.0.0.${n}` });
    const booting = [
      boot({ ...hardware, name: "desk", address: "10.0.0.100" }),
      server(1),
      server(2),
      server(3),
    ] as const;
    [desk, ...servers] = await Promise.all(booting);
    await onAll(`${installCommand(`/opt/${version}`)}\n${mountShare()}\nmkdir -p ${BACKUP}`);
    desk.env["RAFTKV_CLIENT_DIR"] = "/root/raftkv-setup/clients/root";
  }

  async function install(version?: string): Promise<void> {
    await desk.run(`unset RAFTKV_CLIENT_DIR\n${block(DEPLOY, "n3=10.0.0.3")}`);
    await desk.eventually("all members serve", isWhole("raftkv", version));
    await desk.run(block(DEPLOY, "kv put greeting") + GREETS);
    if (version === undefined) await desk.run(refusesStranger("raftkv"));
  }

  async function moveShare(): Promise<void> {
    await onAll("umount /mnt/backups");
    await desk.run(`cp --archive /srv/shares/${share} /srv/shares/${share + 1}`);
    share += 1;
    await onAll(mountShare());
    await desk.run(`raftkv kv put share-${share} moved`);
  }

  const newShareGetsWrites = (): Promise<void> =>
    desk.eventually("the new share has the write", isBackedUp(`share-${share}`));

  async function loseDisk(disk: string): Promise<void> {
    await servers[2].run(`systemctl stop raftkv@n3; umount ${DATA} || rm -r ${DATA}
      ${mountAt(DATA, disk)}; systemctl start raftkv@n3`);
    await desk.eventually("n3 is replaced", isWhole("raftkv"));
    await desk.run(GREETS);
    await servers[2].run(`test -s ${disk}/node.json`);
  }

  return [
    ["boot four machines", () => newMachines("current")],
    [
      "install, with a disk of its own for n3, and put",
      async () => {
        await servers[2].run(mountAt(DATA, "/srv/disks/first"));
        await install();
        await desk.run(block(DEPLOY, "setup client billing"));
      },
    ],
    [
      "a node outlives SIGHUP, and its journal has priorities and JSON",
      () =>
        servers[0]
          .run(`pid=$(systemctl show --property MainPID raftkv@n1); systemctl kill --signal HUP raftkv@n1
          journalctl --identifier raftkv --priority warning --output cat | grep '"level":40'
          journalctl --identifier raftkv --output cat | node -e 'fs.readFileSync(0, "utf8").trim().split("\\n").map((line) => JSON.parse(line))'
          sleep 1; test "$(systemctl show --property MainPID raftkv@n1)" = "$pid"`),
    ],
    [
      "the installer fails with the reason of a dead node, and starts it once that is mended",
      async () => {
        const installer = "raftkv-setup/nodes/n2/install.sh root@10.0.0.2";
        await servers[1].run("echo 'tick-ms: soon' >>/etc/raftkv/n2.yaml; systemctl restart raftkv@n2");
        await desk.run(`if ${installer} 2>said; then exit 1; fi; grep '^error: .*tick-ms' said`);
        await servers[1].run(
          "journalctl --priority err | grep tick-ms; sed -i /^tick-ms/d /etc/raftkv/n2.yaml",
        );
        await desk.run(installer);
      },
    ],
    [
      "reboot all servers",
      async () => {
        await Promise.all(servers.map((server) => server.reboot()));
        await desk.eventually("all members serve", isWhole("raftkv"));
        await desk.run(GREETS);
      },
    ],
    ["n3 gets a new, empty disk", () => loseDisk("/srv/disks/second")],
    ["the backup follows a share that is mounted anew", () => moveShare().then(newShareGetsWrites)],
    [
      "restore after the loss of all machines",
      async () => {
        const key = await desk.run("cat raftkv-setup/backup.key");
        await newMachines("current");
        await desk.write("/root/backup.key", key);
        const [setup, first, ...rest] = block("docs/backup.md", "install.sh --restore").split("\n");
        // `setup` cannot try the key on a machine without the share, so a stale one can reach a node.
        const attempt = `printf %064d 0 >raftkv-setup/nodes/n1/backup.key
          if ${first} 2>said; then exit 1; fi; grep BACKUP_KEY said; cp backup.key raftkv-setup/nodes/n1`;
        await desk.run(["unset RAFTKV_CLIENT_DIR", setup, attempt, first, ...rest].join("\n"));
        await desk.eventually("all members serve", isWhole("raftkv"));
        await desk.run(
          `${GREETS}; ${holds("raftkv", `share-${share}`, "moved")}; raftkv user list | grep billing`,
        );
      },
    ],
    [
      "run a drill at its own address, and end it",
      async () => {
        const begin = block(TROUBLESHOOT, "--recover --yes").replace("--yes", "--drill --yes");
        const printed = await desk.run(begin);
        const [address] = /(?<=serves only at )\S+(?=:)/.exec(printed) ?? [];
        await desk.eventually("the drill serves", `raftkv kv put drilled yes --endpoints ${address}`);
        await desk.run("raftkv kv put meanwhile yes");
        await desk.run(/\S+install\.sh --rejoin .*/.exec(printed)?.[0] ?? "false");
        await desk.eventually("all members serve", isWhole("raftkv"));
        await desk.run("raftkv kv get meanwhile; if raftkv kv get drilled; then exit 1; fi");
      },
    ],
    [
      "recover from a lost majority, with one new machine and one that has its old data",
      async () => {
        await servers[2].run("systemctl stop raftkv@n3");
        await servers[0].run("systemctl disable --now raftkv@n1; rm -r /etc/raftkv /var/lib/raftkv");
        const look = block(TROUBLESHOOT, "--recover root@").trim();
        await desk.run(`if ${look} >said 2>&1; then exit 1; fi; cat said; grep NOT_CONFIRMED said`);
        const printed = await desk.run(block(TROUBLESHOOT, "--recover --yes"));
        const [id = ""] = /(?<=--rejoin )\w+/.exec(printed) ?? [];
        const returns = block(TROUBLESHOOT, "install.sh --rejoin", { "CLUSTER-ID": id });
        const missing = returns.split("\n").find((line) => !printed.includes(line.trim()));
        if (missing !== undefined) throw new Error(`the recovery has not printed ${missing}: ${printed}`);
        await desk.run(returns);
        await desk.eventually("all members vote", "test $(raftkv member list | grep -c ' voter') = 3");
        await desk.run(`${GREETS}; raftkv user list | grep billing; raftkv kv put recovered yes`);
        await desk.eventually("the new cluster has a backup", isBackedUp("recovered"));
      },
    ],
    [
      `install ${PREVIOUS.version} on new machines`,
      async () => {
        share += 1;
        await newMachines("previous");
        await install(PREVIOUS.version);
      },
    ],
    [
      "upgrade one node at a time",
      async () => {
        await desk.run(installCommand("/opt/current"));
        for (const { address, name } of servers) {
          const there = `ssh root@${address}`;
          const changes = { "systemctl s": `${there} systemctl s`, "@n1": `@${name}` };
          const installing = { "# install the new version": `${there} '${installCommand("/opt/current")}'` };
          await desk.run(block("docs/maintain.md", "# install the new", { ...changes, ...installing }));
        }
        await desk.run(`${isWhole("raftkv")}\n${GREETS}`);
      },
    ],
    [
      "the status tells of a share that the old unit holds, and the upgrade step mends the unit",
      async () => {
        for (const server of servers) {
          await server.run(withOldUnit(server.name));
          await desk.eventually("all members serve", isWhole("raftkv"));
        }
        await moveShare();
        await desk.eventually(
          "the status warns",
          "raftkv status >said 2>&1 || true; grep 'restart the node' said",
        );
        for (const { address, name } of servers) {
          const changes = { n1: name, "10.0.0.1": address, "contrib/": "/opt/clone/contrib/" };
          await desk.run(block("docs/reference/upgrading.md", "cp contrib/systemd", changes));
        }
        await newShareGetsWrites();
        await moveShare().then(newShareGetsWrites);
      },
    ],
    ["the mended unit takes a new disk", () => loseDisk("/srv/disks/first")],
  ];
}

export const SYSTEMD: Part = { needs: [], steps };
