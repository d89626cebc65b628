import { setFlagsFromString } from 'node:v8';

/**
 * Keeps V8 from learning, in a busy moment, to put short-lived objects into the old generation. The node would stay up to a
 * fifth slower for as long as it runs.
 *
 * This is no flag in `bin/node-flags`, because Node would then compile its own modules at each start. So call it after most
 * modules are loaded, and before the node works.
 */
export function stopPretenuring(): void {
  setFlagsFromString('--no-allocation-site-pretenuring');
}
