import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { copyOfRepository } from '../support/installed-packages.ts';
import { condaProgram, requireSystemPackage } from '../support/system-packages.ts';
import { isolated, Running } from './isolated.ts';
import { filesOf, type StandIn } from './stand-ins.ts';
import { toolsEnvironment } from './tools.ts';

/** This Compose contains the client of BuildKit. Version 5 needs the plugin buildx for that. */
const COMPOSE = 'docker-compose=2.33';
const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

interface BaseImage {
  readonly tag: string;
  /** The paths that it takes from each stand-in. */
  readonly files: readonly (readonly [StandIn, string])[];
  readonly instructions: readonly string[];
}

const BASE_IMAGES = {
  node: {
    tag: `node:${process.versions.node}-bookworm-slim`,
    files: [
      ['node', '.'],
      ['npm-cache', 'root/.npm root/.npmrc'],
    ],
    instructions: [`ENV PATH=${PATH}`, 'CMD ["node"]'],
  },
  postgres: {
    tag: 'postgres:18',
    files: [['postgres', '.']],
    instructions: [
      `ENV PATH=${PATH}:/opt/postgresql/bin LANG=en_US.utf8 PGDATA=/var/lib/postgresql/18/docker`,
      'VOLUME /var/lib/postgresql',
      'STOPSIGNAL SIGINT',
      'ENTRYPOINT ["entry"]',
      'CMD ["postgres"]',
    ],
  },
  redis: {
    tag: 'redis:7',
    files: [['redis', '.']],
    instructions: [`ENV PATH=${PATH}`, 'VOLUME /data', 'WORKDIR /data', 'ENTRYPOINT ["entry"]', 'CMD ["redis-server"]'],
  },
} satisfies Record<string, BaseImage>;

export const CLASSIC_BUILDER = { DOCKER_BUILDKIT: '0' };
export const BUILDKIT = { DOCKER_BUILDKIT: '1' };

/** A new Docker engine on a network of its own, and a fresh clone in which commands run. */
export class Engine {
  #directory = '';
  #daemon: Awaited<ReturnType<typeof isolated>> | undefined;

  get clone(): string {
    return join(this.#directory, 'clone');
  }

  /** @throws MissingError where no engine can run */
  async start(...images: readonly (keyof typeof BASE_IMAGES)[]): Promise<void> {
    toolsEnvironment();
    requireSystemPackage('curl');
    const compose = condaProgram(COMPOSE, 'docker-compose');
    this.#directory = mkdtempSync(join(tmpdir(), 'meridian-docker-'));
    const at = (name: string) => join(this.#directory, name);
    mkdirSync(at('cli-plugins'));
    symlinkSync(compose, at('cli-plugins/docker-compose'));
    writeFileSync(at('daemon.json'), '{}');
    const paths = ['--config-file', at('daemon.json'), '--data-root', at('data'), '--host', `unix://${at('socket')}`];
    const responses = async () => Boolean(await new Running(['docker', 'version'], this.#environment()).output());
    this.#daemon = await isolated(['dockerd', '--cgroup-parent', '/containers', ...paths], responses);
    await copyOfRepository(this.clone);
    for (const name of images) await this.#import(BASE_IMAGES[name]);
  }

  /** Begins a shell script in the clone. It reaches the engine and the published ports, and nothing else. */
  begin(script: string, variables: Readonly<Record<string, string>> = {}): Running {
    const words = ['nsenter', `--net=/proc/${this.#daemon?.pid}/ns/net`, 'bash', '-eo', 'pipefail', '-c', script];
    return new Running(words, { ...this.#environment(), ...variables }, this.clone);
  }

  /** Returns the output of a shell script. @throws Error if one of its commands fails */
  run(script: string, variables: Readonly<Record<string, string>> = {}): Promise<string> {
    return this.begin(script, variables).output();
  }

  /** Ends all containers, and removes images and volumes. */
  async remove(): Promise<void> {
    await this.#daemon?.stop();
    if (this.#directory) rmSync(this.#directory, { recursive: true });
  }

  #environment() {
    const { PATH, LD_LIBRARY_PATH } = toolsEnvironment();
    const socket = `unix://${this.#directory}/socket`;
    return { PATH, LD_LIBRARY_PATH, HOME: this.#directory, DOCKER_CONFIG: this.#directory, DOCKER_HOST: socket };
  }

  async #import({ tag, files, instructions }: BaseImage): Promise<void> {
    const paths = files.map(([name, inside]) => `-C '${filesOf(name)}' ${inside}`);
    const layer = await this.run(`tar -c ${paths.join(' ')} | docker import -`);
    // `docker import --change` does not know STOPSIGNAL.
    const dockerfile = [`FROM ${layer}`, ...instructions].join('\n');
    await this.run(`docker build --tag ${tag} - <<< "$dockerfile"`, { ...CLASSIC_BUILDER, dockerfile });
  }
}
