/**
 * A schema of any library that follows https://standardschema.dev, such as Zod, Valibot or ArkType. The client's option
 * `schema` takes one. `Stored` is the type that it accepts as input, and `Value` the type of its output.
 */
export interface Schema<Value = unknown, Stored = unknown> {
  readonly '~standard': {
    readonly validate: (value: unknown) => ValidationResult<Value> | Promise<ValidationResult<Value>>;
    readonly types?: { readonly input: Stored; readonly output: Value } | undefined;
  };
}

type ValidationResult<Value> =
  { readonly value: Value; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}
