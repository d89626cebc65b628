/** The parts of an OpenAPI 3.1 document that programs rest on. */
export interface OpenApi {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components?: { readonly schemas?: Readonly<Record<string, Schema>> };
}

export interface Operation {
  readonly operationId?: string;
  readonly parameters?: readonly Parameter[];
  readonly requestBody?: { readonly required?: boolean; readonly content: Content };
  readonly responses: Readonly<Record<string, Result>>;
}

export interface Parameter {
  readonly in: string;
  readonly name: string;
  readonly required?: boolean;
  readonly schema: Schema;
}

export interface Result {
  readonly description?: string;
  readonly headers?: Readonly<Record<string, unknown>>;
  readonly content?: Content;
}

export type Content = Readonly<Record<string, { readonly schema?: Schema }>>;

export interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: boolean | Schema;
  readonly propertyNames?: Schema;
  readonly items?: Schema;
  readonly pattern?: string;
  readonly format?: string;
  readonly default?: unknown;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly minProperties?: number;
  readonly maxProperties?: number;
}

/** A schema without references and choices, of one type or of any. */
export type Plain = Omit<Schema, '$ref' | 'anyOf' | 'oneOf' | 'const' | 'type'> & { readonly type?: string };

/** The plain schemas of which a value must fit one. */
export function choicesOf(schema: Schema, document: OpenApi): readonly Plain[] {
  const { $ref, anyOf, oneOf, type, const: only, ...rest } = schema;
  if ($ref !== undefined) return choicesOf(resolve($ref, document), document);
  const choices = anyOf ?? oneOf;
  if (choices) return choices.flatMap((choice) => choicesOf(choice, document));
  const plain: Plain = only === undefined ? rest : { ...rest, enum: [only] };
  if (type === undefined) return [plain];
  return [type].flat().map((name) => ({ ...plain, type: name }));
}

export function resolve(reference: string, document: OpenApi): Schema {
  const name = reference.replace('#/components/schemas/', '');
  const schema = document.components?.schemas?.[name];
  if (!schema) throw new Error(`The description refers to ${reference}, which it does not have.`);
  return schema;
}
