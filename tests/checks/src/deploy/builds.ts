// Builds what an operator builds: the installed command and the image, of this checkout and of the release before it.
import { readFileSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "@raftkv/compatibility/build";
import { RELEASES } from "@raftkv/compatibility/releases";
import { TRUST_FILE, digestOf } from "./machines/layers.js";
import type { Layers } from "./machines/layers.js";
import type { Steps } from "./steps.js";

export const PREVIOUS = RELEASES[12];

/** No image registry is asked, so the machines' own Debian with Node.js stands in for the Dockerfile's base image. */
const BUILD_IMAGE = `export BUILDAH_FORMAT=docker BUILDAH_ISOLATION=chroot; mount -t tmpfs none /run; cd /clone
  base=$(buildah from scratch); buildah add --quiet $base /debian /; buildah add --quiet $base ${TRUST_FILE} ${TRUST_FILE}
  useradd --root "$(buildah mount $base)" --create-home --uid 1000 node
  for name in PATH NODE_EXTRA_CA_CERTS SSL_CERT_FILE npm_config_registry; do buildah config --env "$name=\${!name}" $base; done
  buildah commit --quiet --timestamp 0 $base "$(awk '$1 == "FROM" { print $2; exit }' contrib/docker/Dockerfile)"
  buildah build --pull-never --file contrib/docker/Dockerfile --tag raftkv
  buildah push --quiet raftkv docker-archive:/out/image.tar:raftkv:latest`;

export class Build {
  /** A folder with the files of a fresh clone. */
  readonly clone: string;
  readonly #layers: Layers;
  readonly #name: string;
  readonly #digest: string;
  readonly #pack: () => Promise<string>;

  private constructor(layers: Layers, name: string, digest: string, pack: () => Promise<string>) {
    this.clone = layers.site.folder(`clone-${name}`);
    this.#layers = layers;
    this.#name = name;
    this.#digest = digestOf(digest, BUILD_IMAGE);
    this.#pack = pack;
  }

  /** Takes the working tree, with its uncommitted changes. */
  static async ofCheckout(layers: Layers, steps: Steps): Promise<Build> {
    const { site } = layers;
    const packed = site.folder("packed-checkout");
    const [tarball = ""] = await steps.aside("packing the checkout", () => pack(layers, ROOT, packed));
    const inputs = [tarball, join(ROOT, "contrib/docker/Dockerfile")].map((path) => readFileSync(path));
    const build = new Build(layers, "checkout", digestOf(...inputs), () => Promise.resolve(tarball));
    await site.shell(
      `cd "$1"; git ls-files -z --cached --others --exclude-standard |
        tar --create --null --ignore-failed-read --files-from - | (cd "$2"; shift 2; "$@" tar --extract --no-same-owner)`,
      ROOT,
      build.clone,
      ...site.asRoot,
    );
    return build;
  }

  static async ofPrevious(layers: Layers): Promise<Build> {
    const { site } = layers;
    const { commit, version } = PREVIOUS;
    const extractTo = (folder: string, ...user: readonly string[]): Promise<string> =>
      site.shell(
        `git -C "$1" archive ${commit} | (cd "$2"; shift 2; "$@" tar --extract)`,
        ROOT,
        folder,
        ...user,
      );
    const build = new Build(layers, version, commit, async () => {
      const source = site.folder("source-previous");
      await extractTo(source);
      return (await pack(layers, source, site.folder("packed-previous")))[0] ?? "";
    });
    await extractTo(build.clone, ...site.asRoot);
    return build;
  }

  /** Returns a folder that holds what `npm install --global` puts into /usr/local. */
  installed(): Promise<string> {
    return this.#cached("command", async (out) => {
      const tarball = await this.#pack();
      const script = `npm install --global --no-audit --no-fund --prefix /out /packed/raftkv-[0-9]*.tgz`;
      await this.#layers.online(
        [await this.#layers.base()],
        { "/packed": join(tarball, ".."), "/out": out },
        script,
      );
    });
  }

  /** Returns a folder with `image.tar`, which holds the image `raftkv`. */
  async image(): Promise<string> {
    const [layers, debian] = [await this.#layers.of("engine"), await this.#layers.base()];
    return this.#cached("image", async (out) => {
      const storage = this.#layers.site.folder("builder", "storage");
      const mounts = { "/clone": this.clone, "/debian": debian, "/out": out, "/var/lib/containers": storage };
      await this.#layers.online(layers, mounts, BUILD_IMAGE);
    });
  }

  /** The cache keeps only the latest product of each kind, so that it does not grow with the commits. */
  #cached(kind: string, make: (folder: string) => Promise<void>): Promise<string> {
    const { cache } = this.#layers;
    const stem = `${kind}-${this.#name}-`;
    for (const name of readdirSync(cache))
      if (name.startsWith(stem) && name !== stem + this.#digest)
        rmSync(join(cache, name), { recursive: true });
    return this.#layers.cached(stem + this.#digest, `building the ${kind} of ${this.#name}`, make);
  }
}

/** Resolves with the paths of the tarballs. That of `raftkv` is the first. */
async function pack({ site }: Layers, source: string, to: string): Promise<string[]> {
  const printed = await site.shell('cd "$1"; npm run --silent pack -- "$2"', source, to);
  return printed.split("\n").filter((line) => line.endsWith(".tgz"));
}
