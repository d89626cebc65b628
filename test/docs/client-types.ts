import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { openHttp } from '@meridian/server/http/http.testing';
import { type OpenApi, type Schema as Released, resolve } from '../released/openapi.ts';
import { NEWEST, releasedText } from '../released/releases.ts';

type Schema = Released & { readonly description?: string };

const FILE = join(import.meta.dirname, '../../packages/client/src/api/responses.ts');

/** Types of the client: the operation whose response they are, and the field of it, if it is a list in the response. */
const RESPONSES: Readonly<Record<string, readonly [operation: string, list?: string]>> = {
  HealthAnswer: ['getHealth'],
  RegionRings: ['getRings'],
  RegionStatus: ['getRegions', 'regions'],
  SlowRequest: ['getSlowRequests', 'requests'],
  BusyKey: ['getBusiestKeys', 'keys'],
  MachineFigures: ['getMachine'],
  ErasureStatus: ['getErasure'],
  NodeHistory: ['getHistory'],
  KeyInspection: ['inspectKey'],
  RingAnswer: ['getRing'],
  AcceptedLoss: ['acceptLoss'],
  StartedRefill: ['refillStore'],
  Dispute: ['getDisputes', 'disputes'],
  DropPreview: ['previewDropRestored'],
  LoneStart: ['startAlone'],
  LayoutInfo: ['getLayout'],
  LayoutChange: ['getRebalance'],
  LayoutPlan: ['rebalance'],
  UpgradeStatus: ['getUpgrade'],
  TokenInfo: ['listTokens', 'tokens'],
  NewToken: ['createToken'],
  RoleInfo: ['listRoles', 'roles'],
  ReplicateAnswer: ['replicate'],
  ChangePage: ['getChanges'],
  SyncAnswer: ['syncRegions'],
  BackupStatus: ['getBackups'],
  RestoreCounts: ['restoreRecords'],
};

/** Types of the client that are models which no operation refers to. */
const MODELS = ['MetricsSummary'];

const HEAD = `/**
 * The answers of the administration, generated from the schemas of the routes: \`npm run client-types\`. Fields that nodes of the
 * previous release do not send are optional.
 */
`;

/** The text of the client's types, from the description that a node has at /openapi.json. */
export async function clientTypes(): Promise<string> {
  const today = (await (await openHttp()).call('GET', '/openapi.json')).json() as OpenApi;
  const released = JSON.parse(releasedText(NEWEST, 'openapi.json')) as OpenApi;
  const types = Object.entries(RESPONSES).map(([name, [operation, list]]) => {
    const schema = toReadResult(today, operation, list) as Schema;
    const about = aboutOf(schema);
    return `${about}export interface ${name} ${typeOf(schema, toReadResult(released, operation, list))}\n`;
  });
  for (const name of MODELS) {
    const [schema, before] = [today, released].map((api) => withoutReferences(api.components?.schemas?.[name], api));
    types.push(`export interface ${name} ${typeOf(schema as Schema, before)}\n`);
  }
  return `${HEAD}\n${types.join('\n')}`;
}

export function committedTypes(): string {
  return readFileSync(FILE, 'utf8');
}

function toReadResult(document: OpenApi, id: string, list: string | undefined): Schema | undefined {
  const operations = Object.values(document.paths).flatMap((path) => Object.values(path));
  const operation = operations.find((one) => one.operationId === id);
  const response = operation?.responses['200'] ?? operation?.responses['201'] ?? operation?.responses['202'];
  const schema = withoutReferences(response?.content?.['application/json']?.schema, document);
  const whole = schema?.anyOf?.[0] ?? schema;
  return list === undefined ? whole : whole?.properties?.[list]?.items;
}

/** Puts each model in the place of the references to it. */
function withoutReferences(schema: Schema | undefined, document: OpenApi): Schema | undefined {
  if (schema === undefined) return undefined;
  return JSON.parse(JSON.stringify(schema), (_name, part: Schema | null) => {
    if (part?.$ref === undefined) return part;
    const { $ref, ...beside } = part;
    return { ...withoutReferences(resolve($ref, document), document), ...beside };
  });
}

/** `before`: the schema in the previous release, if it had one. */
function typeOf(schema: Schema, before: Schema | undefined): string {
  if (schema.enum) return schema.enum.map((value) => JSON.stringify(value)).join(' | ');
  if (schema.const !== undefined) return JSON.stringify(schema.const);
  if (schema.anyOf) return schema.anyOf.map((one) => typeOf(one, before?.anyOf?.[0] ?? before)).join(' | ');
  if (schema.type === 'array') return `readonly (${typeOf(schema.items as Schema, before?.items)})[]`;
  if (schema.type === 'object' && schema.properties) return objectOf(schema, before);
  if (schema.type === 'object') return `Readonly<Record<string, ${typeOf(valuesOf(schema), undefined)}>>`;
  return schema.type === 'integer' ? 'number' : String(schema.type ?? 'unknown');
}

function objectOf({ properties = {}, required = [] }: Schema, before: Schema | undefined): string {
  const members = Object.entries(properties).map(([name, member]) => {
    const isNew = before?.properties !== undefined && !(name in before.properties);
    const about = aboutOf(member);
    const mark = required.includes(name) && !isNew ? '' : '?';
    return `${about}readonly ${name}${mark}: ${typeOf(member, before?.properties?.[name])};\n`;
  });
  return `{\n${members.join('')}}`;
}

function aboutOf({ description }: Schema): string {
  return description === undefined ? '' : `/** ${description} */\n`;
}

function valuesOf({ additionalProperties, patternProperties }: Schema & { patternProperties?: object }): Schema {
  if (typeof additionalProperties === 'object') return additionalProperties;
  return (Object.values(patternProperties ?? {})[0] as Schema | undefined) ?? {};
}

if (import.meta.main) {
  writeFileSync(FILE, await clientTypes());
  process.exit();
}
