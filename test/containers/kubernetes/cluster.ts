// The tests of deploy/kubernetes run the manual's commands in the cluster of `machine.sh`. Probes, hooks, Services, DNS, evictions and Pod
// Security are real. The base images are stand-ins, and a volume is a directory without a size limit. The tests need what the container
// tests need, `openssl`, and the commit of the previous release, whose image they build too.

import { cpSync, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { filledOnce } from '../../support/cache-directory.ts';
import { libraryDirectories, unpackDebianPackages } from '../../support/debian-packages.ts';
import { ROOT } from '../../support/installed-packages.ts';
import { condaProgram } from '../../support/system-packages.ts';
import { isolated, Running } from '../isolated.ts';
import { toolsEnvironment } from '../tools.ts';
import { PAUSE_IMAGE, saveImages } from './images.ts';

const CONDA_PROGRAMS = {
  'kubernetes-client=1.34': 'kubectl',
  'kubernetes-server=1.34': 'kube-apiserver',
  'kubernetes-node=1.34': 'kubelet',
  etcd: 'etcd',
  coredns: 'coredns',
};
const DEBIAN_PACKAGES = ['containernetworking-plugins', 'nftables'];

/** @throws MissingError on a machine where Kubernetes cannot run */
function programsEnvironment(): Readonly<Record<string, string>> {
  const { PATH, LD_LIBRARY_PATH } = toolsEnvironment();
  const conda = Object.entries(CONDA_PROGRAMS).map(([name, program]) => dirname(condaProgram(name, program)));
  const debian = filledOnce(`debian-${DEBIAN_PACKAGES.join('+')}`, (empty) =>
    unpackDebianPackages(empty, DEBIAN_PACKAGES),
  );
  const libraries = libraryDirectories(debian).map((path) => join(debian, path));
  return {
    PATH: [join(ROOT, 'bin'), PATH, ...conda, join(debian, 'root/usr/sbin')].join(delimiter),
    LD_LIBRARY_PATH: [LD_LIBRARY_PATH, ...libraries].join(delimiter),
    CNI_PLUGINS: join(debian, 'root/usr/lib/cni'),
  };
}

/** A new Kubernetes cluster on a network of its own, and an operator's directory with a copy of the manifests. */
export class Kubernetes {
  #directory = '';
  #environment: Readonly<Record<string, string>> = {};
  #machine: Awaited<ReturnType<typeof isolated>> | undefined;

  /** The path of a file in the operator's directory. */
  file(path: string): string {
    return join(this.#directory, 'operator', path);
  }

  /** @throws MissingError where Kubernetes cannot run */
  async start(): Promise<void> {
    const programs = programsEnvironment();
    const directory = mkdtempSync(join(tmpdir(), 'meridian-k8s-'));
    this.#directory = directory;
    this.#environment = { ...programs, PAUSE_IMAGE, HOME: directory, KUBECONFIG: join(directory, 'kubeconfig') };
    await saveImages(join(directory, 'images.tar'));
    const variables = Object.entries(this.#environment).map(([name, value]) => `${name}=${value}`);
    const script = join(import.meta.dirname, 'machine.sh');
    this.#machine = await isolated(
      ['unshare', '--ipc', '--uts', 'env', ...variables, 'bash', script, directory],
      async () => existsSync(join(directory, 'started')),
    );
    this.resetFiles();
    await this.run(`
      kubectl wait --for=create --timeout=5m node/machine
      kubectl wait --for=condition=Ready --timeout=5m node/machine`);
  }

  /** Leaves only the unchanged manifests in the operator's directory. */
  resetFiles(): void {
    rmSync(this.file('.'), { recursive: true, force: true });
    cpSync(join(ROOT, 'deploy/kubernetes'), this.file('deploy/kubernetes'), { recursive: true });
  }

  /**
   * Returns the output of a shell script in the operator's directory. It reaches the cluster, and nothing else.
   * @throws Error if one of its commands fails
   */
  run(script: string, variables: Readonly<Record<string, string>> = {}): Promise<string> {
    const words = ['nsenter', `--net=/proc/${this.#machine?.pid}/ns/net`, 'bash', '-eo', 'pipefail', '-c', script];
    return new Running(words, { ...this.#environment, ...variables }, this.file('.')).output();
  }

  /** Ends all pods and components, and removes images and volumes. */
  async remove(): Promise<void> {
    await this.#machine?.stop();
    if (this.#directory) rmSync(this.#directory, { recursive: true });
  }
}
