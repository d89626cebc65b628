import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { COMMITS, NEWEST } from '../../released/releases.ts';
import { ROOT } from '../../support/installed-packages.ts';
import { MissingError } from '../../support/missing-error.ts';
import { CLASSIC_BUILDER, Engine } from '../engine.ts';

/** The file that names the image of the nodes. */
export const IMAGE_FILE = 'deploy/kubernetes/region/kustomization.yaml';
const [, NAME, TAG] = /newName: (\S+)\s+newTag: (\S+)/.exec(readFileSync(join(ROOT, IMAGE_FILE), 'utf8')) ?? [];

/** The tag of the previous release is not its version, which the manifests still name just after a release. */
export const TAGS = { current: String(TAG), previous: 'previous' } as const;
export const imageOf = (release: keyof typeof TAGS): string => `${NAME}:${TAGS[release]}`;
/** Stands in for the image that holds the namespaces of a pod. */
export const PAUSE_IMAGE = 'registry.example/pause:1';

/**
 * Builds the images of this checkout and of the previous release, each from its own Dockerfile, into an archive.
 * @throws MissingError where no engine can run, or without the commit of the release
 */
export async function saveImages(archive: string): Promise<void> {
  const commit = COMMITS[NEWEST];
  if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status !== 0)
    throw new MissingError(`The image of ${NEWEST} needs git and commit ${commit}. Use a clone with the full history.`);
  const engine = new Engine();
  try {
    await engine.start('node');
    const pause = `FROM node:${process.versions.node}-bookworm-slim\nUSER 65535:65535\nENTRYPOINT ["sleep", "infinity"]`;
    const script = `
      docker build --tag ${imageOf('current')} .
      git -C "$ROOT" archive ${commit} | docker build --tag ${imageOf('previous')} -
      docker build --tag ${PAUSE_IMAGE} - <<< "$pause"
      docker save --output "$archive" ${imageOf('current')} ${imageOf('previous')} ${PAUSE_IMAGE}`;
    await engine.run(script, { ...CLASSIC_BUILDER, ROOT, archive, pause });
  } finally {
    await engine.remove();
  }
}
