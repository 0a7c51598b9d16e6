/**
 * Validates untrusted values against TypeBox schemas, which are also published as JSON Schema, and describes
 * the errors.
 */
import type { Static, TSchema } from 'typebox';
import { Check, Errors } from 'typebox/value';

/**
 * The value does not fit the schema. The message names the member, such as `request.action must be string`.
 */
export class SchemaError extends Error {
  override readonly name = 'SchemaError';
}

/** Returns the value with the schema's type. Throws SchemaError if it does not match. */
export function parseAs<Schema extends TSchema>(schema: Schema, value: unknown): Static<Schema> {
  if (Check(schema, value)) return value;
  throw new SchemaError(explain(schema, value));
}

export interface SchemaProblem {
  /** The path from the root of the document to the invalid member. */
  readonly path: readonly string[];
  readonly message: string;
}

/** Returns the first few problems, or an empty list if the value is valid. */
export const schemaProblems = (schema: TSchema, value: unknown): readonly SchemaProblem[] =>
  Check(schema, value)
    ? []
    : Errors(schema, value)
        .filter(({ keyword }) => keyword !== 'additionalProperties')
        .map((error) => ({ path: pathOf(error), message: wording(error) }));

/** Describes the deepest error. It is the most specific, since its ancestors only report an invalid child. */
function explain(schema: TSchema, value: unknown): string {
  const [first, ...others] = Errors(schema, value);
  if (first === undefined) return 'does not fit the schema';
  const depth = (path: string): number => path.split('/').length;
  const error = others.reduce(
    (deepest, each) => (depth(each.instancePath) > depth(deepest.instancePath) ? each : deepest),
    first,
  );
  return wording(error);
}

type SchemaFault = ReturnType<typeof Errors>[number];

/** Splits the error's JSON pointer (RFC 6901). */
const pathOf = ({ instancePath }: SchemaFault): readonly string[] =>
  instancePath
    .split('/')
    .slice(1)
    .map((member) => member.replaceAll('~1', '/').replaceAll('~0', '~'));

function wording(error: SchemaFault): string {
  const member = pathOf(error).join('.') || 'the document';
  if (error.keyword === 'enum') return `${member} must be one of ${error.params.allowedValues.join(', ')}`;
  // The keyword `boolean` comes from the schema `false`, which applies to members that are not declared.
  return error.keyword === 'boolean' ? `${member} is not a known member` : `${member} ${error.message}`;
}
