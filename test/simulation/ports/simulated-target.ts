import { type Backup, type BackupTarget, BackupTargetError } from '@meridian/server/ports/backup-target';

/** Keeps backups in memory, neither compressed nor encrypted. */
export class SimulatedTarget implements BackupTarget, Backup {
  readonly target: BackupTarget = this;
  readonly objects = new Map<string, Uint8Array>();
  /** Called with each object that is written. May delay `store`, or fail before or after it. */
  onWrite: (name: string, bytes: Uint8Array, store: () => void) => Promise<void> = async (_name, _bytes, store) =>
    store();

  /** Objects that a disk has corrupted. The checksum of a real segment shows that. */
  readonly corrupt = new Set<string>();

  /** The credentials may not list, or may not change, objects with these prefixes. */
  denied: { readonly list?: string; readonly write?: string } = {};

  /** Delays each call of a node. A restore is not delayed, because simulated time stands still while it reads. */
  beforeCall: (() => Promise<void>) | undefined;

  /** The backup as a node reaches it. */
  open(): Backup {
    const late = <Result>(call: () => Promise<Result>) => this.beforeCall?.().then(call) ?? call();
    return {
      encode: (segment) => this.encode(segment),
      decode: (name, stored) => this.decode(name, stored),
      target: {
        write: (name, bytes) => late(() => this.write(name, bytes)),
        read: (name) => late(() => this.read(name)),
        has: (name) => late(() => this.has(name)),
        list: (prefix) => this.#listLate(prefix),
        remove: (name) => late(() => this.remove(name)),
      },
    };
  }

  async *#listLate(prefix: string) {
    await this.beforeCall?.();
    yield* this.list(prefix);
  }

  async encode(segment: Uint8Array): Promise<Uint8Array> {
    return segment;
  }

  async decode(name: string, stored: Uint8Array): Promise<Uint8Array> {
    if (this.corrupt.has(name)) throw new BackupTargetError('DAMAGED', `${name} cannot be read.`);
    return stored;
  }

  async write(name: string, bytes: Uint8Array): Promise<void> {
    ensureAllowed(name, this.denied.write);
    await this.onWrite(name, bytes, () => {
      if (!this.objects.has(name)) this.objects.set(name, bytes);
    });
  }

  async read(name: string): Promise<Uint8Array> {
    const bytes = this.objects.get(name);
    if (!bytes) throw new BackupTargetError('NOT_FOUND', `There is no ${name}.`);
    return bytes;
  }

  async has(name: string): Promise<boolean> {
    return this.objects.has(name);
  }

  async *list(prefix: string) {
    ensureAllowed(prefix, this.denied.list);
    for (const name of [...this.objects.keys()].sort())
      if (name.startsWith(prefix)) yield { name, bytes: this.objects.get(name)?.length ?? 0 };
  }

  async remove(name: string): Promise<void> {
    ensureAllowed(name, this.denied.write);
    this.objects.delete(name);
  }
}

function ensureAllowed(name: string, denied: string | undefined): void {
  if (denied !== undefined && name.startsWith(denied))
    throw new BackupTargetError('DENIED', `Access to ${name} is denied.`);
}
