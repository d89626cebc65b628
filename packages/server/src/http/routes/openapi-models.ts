// Adapts the schemas in `/openapi.json` to client code generators, mainly by turning each schema with a `title` into a
// shared, named *model*. Validation is not affected: the routes use the original schemas.

import { isDeepStrictEqual } from 'node:util';

interface Schema {
  readonly title?: string;
  readonly description?: string | undefined;
  readonly type?: string;
  readonly enum?: readonly unknown[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: boolean | Schema;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly discriminator?: { readonly propertyName: string };
}

type Content = Readonly<Record<string, { schema: Schema; example?: unknown }>>;

export interface OpenApiOperation {
  readonly operationId?: string;
  description?: string;
  readonly parameters?: readonly { readonly name: string; schema: Schema; example?: unknown }[];
  readonly requestBody?: { required: boolean; readonly content: Content };
  readonly responses: Readonly<Record<string, { readonly content?: Content; headers?: object }>>;
}

interface Reference {
  readonly $ref: string;
  description?: string | undefined;
}

/** A named schema, and the references to it. */
interface Model {
  readonly schema: Schema;
  readonly references: Reference[];
}

/** Without an explicit format, generators for Go and Java use 32-bit types, which are too small for times in milliseconds and for sums. */
const FORMATS: Readonly<Record<string, string>> = { integer: 'int64', number: 'double' };

/**
 * Replaces each schema in the operations that has a `title` with a `$ref`, and returns the extracted schemas by their titles.
 * @param extraModels models to publish although no operation refers to them
 * @throws Error if two different schemas have the same name
 */
export function extractModels(
  operations: readonly OpenApiOperation[],
  extraModels: readonly object[] = [],
): Record<string, Schema> {
  const models = new Map<string, Model>();
  for (const { parameters = [], requestBody, responses } of operations) {
    for (const parameter of parameters) parameter.schema = toPublishedSchema(asBoolean(parameter.schema), models);
    for (const body of [requestBody, ...Object.values(responses)])
      for (const media of Object.values(body?.content ?? {})) media.schema = toPublishedSchema(media.schema, models);
  }
  for (const schema of extraModels) toPublishedSchema(schema, models);
  const names = [...models.keys()].sort();
  return Object.fromEntries(names.map((name) => [name, withSharedDescription(models.get(name) as Model)]));
}

/** Declares a parameter that accepts `true` as a boolean, although the server also accepts other spellings, such as a bare `?raw`. */
function asBoolean(schema: Schema): Schema {
  return schema.enum?.includes('true') ? { type: 'boolean' } : schema;
}

function toPublishedSchema(schema: Schema, models: Map<string, Model>): Schema {
  const { title, description, ...shape } = mapSubschemas(schema, (part) => toPublishedSchema(part, models));
  if (title === undefined) return description === undefined ? shape : { ...shape, description };
  const reference: Reference = { $ref: modelPath(title), description };
  const model: Model = models.get(title) ?? { schema: shape, references: [] };
  if (!isDeepStrictEqual(model.schema, shape))
    throw new Error(`Internal error: two different OpenAPI schemas have the name "${title}". Please report this bug.`);
  models.set(title, model);
  model.references.push(reference);
  return reference;
}

/** A copy of the schema with `change` applied to its direct subschemas. */
function mapSubschemas(schema: Schema, change: (part: Schema) => Schema): Schema {
  const { type = '', properties, additionalProperties, items, anyOf, oneOf, discriminator } = schema;
  const fields = Object.entries(properties ?? {}).map(([name, field]) => [name, change(field)] as const);
  return {
    ...schema,
    ...(type in FORMATS && { format: FORMATS[type] }),
    ...(properties && { properties: Object.fromEntries(fields) }),
    ...(typeof additionalProperties === 'object' && { additionalProperties: change(additionalProperties) }),
    ...(items && { items: change(items) }),
    ...(anyOf && { anyOf: anyOf.map(change) }),
    ...(oneOf && { oneOf: oneOf.map(change) }),
    ...(discriminator && { discriminator: withMapping(discriminator.propertyName, oneOf ?? []) }),
  };
}

/**
 * Builds a discriminator that maps each value to its model, such as `put` to `BatchPut`. Without the mapping, a
 * generated client would send `"op": "BatchPut"`. The routes' own schemas cannot have it, because their validator (Ajv)
 * rejects mappings.
 */
function withMapping(propertyName: string, choices: readonly Schema[]): { propertyName: string; mapping: object } {
  const paths = choices.map(({ title = '', properties }) => [properties?.[propertyName]?.enum?.[0], modelPath(title)]);
  return { propertyName, mapping: Object.fromEntries(paths) };
}

/** If all references to a model have the same description, moves that description to the model. Otherwise each reference keeps its own. */
function withSharedDescription({ schema, references }: Model): Schema {
  const description = references[0]?.description;
  if (references.some((reference) => reference.description !== description)) return schema;
  for (const reference of references) reference.description = undefined;
  return { ...schema, description };
}

function modelPath(name: string): string {
  return `#/components/schemas/${name}`;
}
