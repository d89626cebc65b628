import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { S3Bucket } from '../../packages/server/src/adapters/backup/s3-bucket.ts';
import { eventually } from './eventually.ts';
import { freeBasePort } from './free-ports.ts';
import { condaProgram } from './system-packages.ts';

const PORTS = ['master.port', 'master.port.grpc', 'volume.port', 'volume.port.grpc', 'filer.port', 'filer.port.grpc'];
const KEYS = { accessKeyId: 'backup-key', secretAccessKey: 'backup-secret' };
const READER_KEYS = { accessKeyId: 'reader-key', secretAccessKey: 'reader-secret' };

/** A SeaweedFS server with the API of S3, on free loopback ports. */
export class SeaweedServer {
  readonly endpoint: string;
  readonly environment = environmentOf(KEYS);
  /** With permission to read and list only. */
  readonly readerEnvironment = environmentOf(READER_KEYS);
  readonly #process: ChildProcess;
  readonly #directory: string;
  /** SeaweedFS creates them outside its directory, and only an orderly end removes them. */
  readonly #sockets: readonly string[];

  private constructor(program: string, firstPort: number) {
    this.#directory = mkdtempSync(join(tmpdir(), 'meridian-seaweedfs-'));
    const identities = [
      { name: 'backup', credentials: [credential(KEYS)], actions: ['Admin', 'Read', 'Write', 'List'] },
      { name: 'reader', credentials: [credential(READER_KEYS)], actions: ['Read', 'List'] },
    ];
    const config = join(this.#directory, 's3.json');
    writeFileSync(config, JSON.stringify({ identities }));
    const s3Port = firstPort + PORTS.length;
    this.endpoint = `http://127.0.0.1:${s3Port}`;
    const args = [
      'server',
      `-dir=${this.#directory}`,
      '-ip=127.0.0.1',
      '-ip.bind=127.0.0.1',
      '-master.telemetry=false',
      ...PORTS.map((option, at) => `-${option}=${firstPort + at}`),
      '-filer',
      `-filer.localSocket=${join(this.#directory, 'filer.sock')}`,
      '-s3',
      `-s3.port=${s3Port}`,
      `-s3.port.grpc=${s3Port + 1}`,
      '-s3.port.iceberg=0',
      `-s3.config=${config}`,
      `-s3.localSocket=${join(this.#directory, 's3.sock')}`,
      '-master.volumeSizeLimitMB=64',
      '-volume.max=100',
    ];
    this.#sockets = ['master', 'volume', 'filer', 's3'].map(
      (part, at) => `/tmp/seaweedfs-${part}-grpc-${firstPort + 2 * at + 1}.sock`,
    );
    this.#process = spawn(program, args, { stdio: 'ignore' });
    process.once('exit', this.#atExit);
  }

  /** Takes 16 seconds, because SeaweedFS rejects writes for so long after its first one. */
  static async start(): Promise<SeaweedServer> {
    const server = new SeaweedServer(condaProgram('seaweedfs', 'weed'), await freeBasePort(PORTS.length + 2));
    await eventually(() => server.createBucket('ready'), { what: 'a bucket in SeaweedFS' });
    const bucket = server.#bucket('ready', 500);
    for (const name of ['first', 'second'])
      await eventually(() => bucket.send({ method: 'PUT', name, body: Buffer.from(name) }), {
        what: 'a write to SeaweedFS',
      });
    return server;
  }

  async createBucket(name: string): Promise<true> {
    const alreadyThere = 409;
    await this.#bucket(name).send({ method: 'PUT' }, [alreadyThere]);
    return true;
  }

  async stop(): Promise<void> {
    process.off('exit', this.#atExit);
    const ended = this.#process.exitCode === null ? once(this.#process, 'exit') : undefined;
    this.#atExit();
    await ended;
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #bucket(bucket: string, responseMsMax = 30_000): S3Bucket {
    const credentials = async () => KEYS;
    const endpoint = new URL(this.endpoint);
    return new S3Bucket({ bucket, prefix: '', region: 'us-east-1', endpoint, credentials, responseMsMax });
  }

  readonly #atExit = (): void => {
    this.#process.kill('SIGKILL');
    for (const socket of this.#sockets) rmSync(socket, { force: true });
  };
}

const credential = ({ accessKeyId, secretAccessKey }: typeof KEYS): object => ({
  accessKey: accessKeyId,
  secretKey: secretAccessKey,
});

const environmentOf = ({ accessKeyId, secretAccessKey }: typeof KEYS): NodeJS.ProcessEnv => ({
  AWS_ACCESS_KEY_ID: accessKeyId,
  AWS_SECRET_ACCESS_KEY: secretAccessKey,
});
