import { type ChildProcess, execFileSync } from 'node:child_process';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import type { Session } from '../session.ts';

export const NEAR = '10.77.0.1';
export const FAR = '10.77.0.2';

export interface LinkShape {
  readonly rttMs: number;
  readonly mbit: number;
  readonly loss: number;
  readonly congestion: 'bbr' | 'cubic';
}

/** What a link has carried, in Mbit/s without headers. */
export interface Carried {
  readonly plain: number;
  readonly catchUp: number;
  readonly strong: number;
}

/**
 * Makes a second network namespace, and joins it to that of this process by router.c. Returns the arguments with which `nsenter` runs a
 * program there.
 * @throws Error unless this process has an empty network namespace of its own
 */
export async function openLink(session: Session, shape: LinkShape): Promise<readonly string[]> {
  if (Object.keys(networkInterfaces()).length > 0) throw new Error('This must run under "unshare --net".');
  const router = join(session.directory, 'router');
  execFileSync('cc', ['-O2', '-o', router, join(import.meta.dirname, 'router.c')]);
  await started(session, router, [shape.rttMs / 2, shape.mbit, shape.loss].map(String));
  const { pid } = await started(session, 'unshare', ['--net', 'sh', '-c', 'echo; exec cat']);
  const setUp = (device: string, own: string, other: string): string =>
    `ip link set lo up; ip addr add ${own} dev ${device}; ip link set ${device} txqueuelen 20000 up
     ip route add ${other} dev ${device} congctl ${shape.congestion}`;
  const atFar = ['--net', '--target', `${pid}`];
  execFileSync('sh', ['-ec', `ip link set wan1 netns ${pid}; ${setUp('wan0', NEAR, FAR)}`]);
  execFileSync('nsenter', [...atFar, 'sh', '-ec', setUp('wan1', FAR, NEAR)]);
  return atFar;
}

/** Resolves once the program has printed something. */
function started(session: Session, program: string, args: readonly string[]): Promise<ChildProcess> {
  const child = session.start(program, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  return new Promise((resolve, reject) => {
    child.stdout?.once('data', () => resolve(child));
    child.once('close', () => reject(new Error(`${program} has ended.`)));
  });
}
