import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import pg from 'pg';
import { eventually } from '../support/eventually.ts';
import { Machine } from './machine.ts';
import { type EtcdApi, installPrograms } from './programs.ts';

export interface Member {
  readonly name: string;
  readonly address: string;
  readonly machine: Machine;
}

/** Also the paths of Patroni's health checks. `sync` is the synchronous standby. */
export type Role = 'primary' | 'sync';
export type Roles = Readonly<Record<Role, Member>>;

export const ROUTES = ['HAProxy', 'multi-host URL'] as const;
export const PORTS = ['POSTGRES_PORT', 'PATRONI_PORT', 'ETCD_PORT', 'ETCD_PEER_PORT', 'PROXY_PORT'] as const;
const ADDRESSES = ['127.0.0.1', '127.0.0.2', '127.0.0.3'];
const PASSWORD = randomUUID();
const STANDBYS = "SELECT FROM pg_stat_replication WHERE state = 'streaming' AND application_name LIKE 'member-%'";
/** Several times what a rewind and a restart take. */
const HEAL_MS_MAX = 120_000;
const REQUEST_MS_MAX = 2_000;
/** The resolution of the measured time of a promotion. */
const POLL_MS = 200;

/** Runs `deploy/patroni` on loopback: three members with etcd, Patroni and PostgreSQL each, and one HAProxy. */
export class PatroniCluster {
  readonly #members: readonly Member[];
  readonly #proxy: Machine;
  readonly #basePort: number;
  #isKilled = false;

  constructor(directory: string, basePort: number, api: EtcdApi) {
    this.#basePort = basePort;
    const programs = installPrograms(join(directory, 'programs'), api);
    const variables = {
      ...Object.fromEntries(PORTS.map((name) => [name, String(this.#port(name))])),
      ...Object.fromEntries(ADDRESSES.map((address, at) => [`MEMBER_${at + 1}`, address])),
      ETCD_API: api,
      SUPERUSER_PASSWORD: PASSWORD,
      REPLICATION_PASSWORD: randomUUID(),
      API_PASSWORD: randomUUID(),
      PROXY_USER: userInfo().username,
    };
    this.#members = ADDRESSES.map((address, at) => {
      const name = `member-${at + 1}`;
      return { name, address, machine: new Machine(join(directory, name), programs, String(at + 1), variables) };
    });
    this.#proxy = new Machine(join(directory, 'proxy'), programs, 'proxy', variables);
    // Ctrl-C reaches neither the detached PostgreSQL nor a frozen process.
    for (const event of ['exit', 'SIGINT', 'SIGTERM']) process.prependOnceListener(event, () => this.kill());
  }

  /** Starts everything, and creates a database that belongs to an ordinary role. */
  async start(): Promise<void> {
    this.#proxy.start('haproxy');
    const { primary } = await this.heal();
    await this.#query(primary, `CREATE ROLE meridian LOGIN PASSWORD '${PASSWORD}'`);
    await this.#query(primary, 'CREATE DATABASE meridian OWNER meridian');
  }

  storeUrl(route: (typeof ROUTES)[number], schema = 'meridian'): string {
    const url = (hosts: string) => `postgres://meridian:${PASSWORD}@${hosts}/meridian?schema=${schema}`;
    if (route === 'HAProxy') return url(`127.0.0.1:${this.#port('PROXY_PORT')}`);
    const hosts = ADDRESSES.map((address) => `${address}:${this.#port('POSTGRES_PORT')}`);
    return `${url(hosts.join())}&target_session_attrs=read-write`;
  }

  /** Resumes and starts all members, as their machines would, and waits until both standbys replicate. */
  async heal(): Promise<Roles> {
    if (this.#isKilled) throw new Error('The cluster has been shut down.');
    for (const { machine } of this.#members) {
      machine.signal('SIGCONT');
      machine.start('etcd', 'patroni');
    }
    const roles = async () => {
      const [primary, sync] = await Promise.all([this.#find('primary'), this.#find('sync')]);
      const { rowCount } = await this.#query(primary, STANDBYS);
      return rowCount === 2 && { primary, sync };
    };
    return eventually(roles, { what: 'a primary with two standbys', withinMs: HEAL_MS_MAX, everyMs: 1_000 });
  }

  async switchOver({ primary, sync }: Roles): Promise<void> {
    const command = primary.machine.patroniCommand('patronictl', 'switchover', '--candidate', sync.name, '--force');
    await promisify(execFile)(...command);
  }

  /** The operator's promotion of a member while there is no primary. */
  async failOver(candidate: Member): Promise<void> {
    const command = candidate.machine.patroniCommand(
      'patronictl',
      'failover',
      '--candidate',
      candidate.name,
      '--force',
    );
    await promisify(execFile)(...command);
  }

  /** Overwrites Patroni's leader key through the v3 API of the etcd on `via`. */
  async setLeaderKey({ name }: Member, via: Member): Promise<void> {
    const body = JSON.stringify({ key: btoa('/service/meridian/leader'), value: btoa(name) });
    const response = await fetch(`http://${via.address}:${this.#port('ETCD_PORT')}/v3/kv/put`, {
      method: 'POST',
      body,
    });
    if (!response.ok) throw new Error(`etcd rejected the leader key: ${await response.text()}`);
  }

  membersOtherThan(member: Member): readonly Member[] {
    return this.#members.filter((other) => other !== member);
  }

  async waitForSuccessor(role: Role, former: Member): Promise<void> {
    await eventually(() => this.#find(role, former), { what: `a successor of ${former.name}`, everyMs: POLL_MS });
  }

  kill(): void {
    this.#isKilled = true;
    for (const { machine } of this.#members) machine.signal('SIGKILL');
    this.#proxy.kill('haproxy');
  }

  #find(role: Role, except?: Member): Promise<Member> {
    const check = async (member: Member) => {
      const url = `http://${member.address}:${this.#port('PATRONI_PORT')}/${role}`;
      const { ok } = await fetch(url, { method: 'OPTIONS', signal: AbortSignal.timeout(REQUEST_MS_MAX) });
      if (!ok) throw new Error(`${member.name} is not ${role}.`);
      return member;
    };
    return Promise.any(this.#members.filter((member) => member !== except).map(check));
  }

  async #query({ address }: Member, text: string): Promise<pg.QueryResult> {
    const client = new pg.Client(`postgres://postgres:${PASSWORD}@${address}:${this.#port('POSTGRES_PORT')}/postgres`);
    client.on('error', () => undefined);
    await client.connect();
    return client.query(text).finally(() => client.end());
  }

  #port(name: (typeof PORTS)[number]): number {
    return this.#basePort + PORTS.indexOf(name);
  }
}
