import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runMeridian } from '../../support/meridian-process.ts';

/** Like systemd, it returns as soon as the process has begun. */
const SYSTEMCTL = `#!/bin/sh
cd "$(dirname "$0")/.."
machine=$PWD
runs() { [ -e pid ] && [ ! -e ended ]; }
case $1 in
  is-active) runs; exit ;;
  restart) kill "$(cat pid)"; while runs; do sleep 0.1; done ;;
  enable) runs && exit ;;
  *) exit ;;
esac
rm -f ended pid
(cd "$(sed -n 's/^WorkingDirectory=//p' units/*)"; "$machine/bin/meridian" serve & echo $! >"$machine/pid"; wait; touch "$machine/ended") >>log 2>&1 </dev/null &
until [ -s pid ]; do sleep 0.1; done
`;

/** A directory that stands for a machine. A node's own `install.sh` runs there, with other paths and without the user `meridian`. */
export class Machine {
  readonly directory: string;

  constructor(directory: string, executable: string) {
    this.directory = directory;
    for (const name of ['bin', 'units']) mkdirSync(join(directory, name), { recursive: true });
    this.#program('systemctl', SYSTEMCTL);
    this.#program('journalctl', `#!/bin/sh\ntail '${directory}/log'\n`);
    for (const name of ['id', 'chown']) this.#program(name, '#!/bin/sh\n');
    this.installMeridian(executable);
  }

  installMeridian(executable: string): void {
    this.#program('meridian', `#!/bin/sh\nPATH='${process.env.PATH}' exec '${executable}' "$@"\n`);
  }

  #program(name: string, text: string): void {
    writeFileSync(join(this.directory, 'bin', name), text, { mode: 0o755 });
  }

  /** Copies the directory of a node here, and runs its script. */
  async install(nodeDirectory: string, unit: string, ...flags: string[]) {
    const copy = join(this.directory, 'copy');
    rmSync(copy, { recursive: true, force: true });
    cpSync(nodeDirectory, copy, { recursive: true });
    for (const file of ['install.sh', unit].map((name) => join(copy, name))) {
      const text = readFileSync(file, 'utf8')
        .replaceAll('/var/lib/meridian', join(this.directory, 'home'))
        .replaceAll('/etc/systemd/system', join(this.directory, 'units'))
        .replaceAll('/usr/local/bin', join(this.directory, 'bin'))
        .replaceAll('-o meridian ', '');
      writeFileSync(file, text);
    }
    const env = { PATH: `${join(this.directory, 'bin')}:${process.env.PATH}` };
    const { code, stdout, stderr } = await runMeridian(flags, {
      folder: copy,
      executable: join(copy, 'install.sh'),
      env,
    });
    return { code, text: [...stdout, ...stderr].join('\n') };
  }

  kill(): void {
    const [pid, ended] = [join(this.directory, 'pid'), join(this.directory, 'ended')];
    if (existsSync(pid) && !existsSync(ended)) process.kill(Number(readFileSync(pid, 'utf8')), 'SIGKILL');
    rmSync(pid, { force: true });
  }
}
