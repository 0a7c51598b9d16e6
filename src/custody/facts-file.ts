/**
 * Parses a JSON file of custody facts, and defines its JSON schema (draft 2020-12). A fact is one statement
 * about the system, such as "this person is root on that host" (facts.ts). With such a file, the custody
 * report can be computed without a server.
 */
import Type, { type TProperties, type TSchema } from 'typebox';
import { schemaProblems } from '../base/text/schema.ts';
import { type Basis, type Facts, vocabulary } from './facts.ts';

/** A facts file is malformed. The message names the invalid field. */
export class FactsError extends Error {
  override readonly name = 'FactsError';
}

const ISO =
  /^[0-9]{4}-[0-9]{2}-[0-9]{2}(?:T[0-9]{2}:[0-9]{2}(?::[0-9]{2}(?:\.[0-9]+)?)?(?:Z|[+-][0-9]{2}:[0-9]{2}))?$/;

/** Returns the schema of an object that has no other members than these. */
export const strictObject = (members: TProperties): TSchema =>
  Type.Object(members, { additionalProperties: false });

const text = Type.String({ minLength: 1 });
const time = Type.Refine(
  Type.String({ pattern: ISO.source }),
  (value) => !Number.isNaN(Date.parse(value)),
  () => 'must be a valid time',
);

/** The schema of each field type that `vocabulary` uses. */
const fieldTypes = {
  text,
  'text?': Type.Optional(text),
  count: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }),
  time,
  'time?': Type.Optional(time),
};
type Fields = Readonly<Record<string, keyof typeof fieldTypes | readonly string[]>>;

/** The fields of each kind of basis. A fact's basis is the reason to believe it. */
const basisForms: Readonly<Record<Basis['basis'], Fields>> = {
  enforced: { by: 'text', on: 'text' },
  recorded: { in: ['journal', 'lineage', 'store'], entry: 'text?' },
  declared: { by: 'text', at: 'time' },
  vendor: { vendor: 'text', statement: 'text' },
  assumed: { because: 'text', cause: 'text?' },
};

/** A union of objects in which the member `tag` selects the variant. */
function taggedUnion(tag: string, forms: Readonly<Record<string, Fields>>, common: TProperties = {}) {
  const variants = new Map(
    Object.entries(forms).map(([name, fields]) => {
      const members = Object.entries(fields).map(([key, type]) => [
        key,
        typeof type === 'string' ? fieldTypes[type] : Type.Enum([...type]),
      ]);
      return [name, strictObject({ [tag]: { const: name }, ...common, ...Object.fromEntries(members) })];
    }),
  );
  const anyVariant = Type.Object({ [tag]: Type.Enum([...variants.keys()]) });
  return {
    schema: { oneOf: [...variants.values()] },
    /** Returns the schema to check a value against, so that errors describe its own variant only. */
    variantOf: (value: unknown): TSchema => variants.get(Object(value)[tag]) ?? anyVariant,
  };
}

const bases = taggedUnion('basis', basisForms);
const fileOf = (fact: TSchema): TSchema => strictObject({ facts: Type.Array(fact), at: time });

/** The `$defs` of schemas that contain facts. */
export const factDefinitions = {
  basis: bases.schema,
  fact: taggedUnion('fact', vocabulary, { basis: Type.Ref('#/$defs/basis') }).schema,
};

/** The JSON schema of a file that `parseFacts` takes. */
export const factsSchema = (): object => ({
  $schema: 'https://json-schema.org/draft/2020-12/schema',
  title: 'Facts of a custody report',
  ...fileOf(Type.Ref('#/$defs/fact')),
  $defs: factDefinitions,
});

/** Parses and validates a facts file. Throws FactsError, also for unknown fields. */
export function parseFacts(json: string): Facts {
  const file = parseJson(json) as Facts;
  check(fileOf(Type.Unknown()), file, 'the file');
  const facts = taggedUnion('fact', vocabulary, { basis: Type.Unknown() });
  for (const [i, fact] of file.facts.entries()) {
    check(facts.variantOf(fact), fact, `facts[${i}]`);
    check(bases.variantOf(fact.basis), fact.basis, `facts[${i}].basis`);
  }
  return file;
}

function check(schema: TSchema, value: unknown, where: string): void {
  const [problem] = schemaProblems(schema, value);
  if (problem !== undefined) throw new FactsError(`${where}: ${problem.message}`);
}

function parseJson(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch (error) {
    throw new FactsError(`not JSON: ${(error as Error).message}`);
  }
}
