/**
 * Defines the JSON schema (draft 2020-12) of custody facts. A fact is one statement about the system, such as
 * "this person is root on that host" (facts.ts).
 */
import Type, { type TProperties, type TSchema } from 'typebox';
import { type Basis, vocabulary } from './facts.ts';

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
  const variants = Object.entries(forms).map(([name, fields]) => {
    const members = Object.entries(fields).map(([key, type]) => [
      key,
      typeof type === 'string' ? fieldTypes[type] : Type.Enum([...type]),
    ]);
    return strictObject({ [tag]: { const: name }, ...common, ...Object.fromEntries(members) });
  });
  return { oneOf: variants };
}

/** The `$defs` of schemas that contain facts. */
export const factDefinitions = {
  basis: taggedUnion('basis', basisForms),
  fact: taggedUnion('fact', vocabulary, { basis: Type.Ref('#/$defs/basis') }),
};

/** The JSON schema of a file of facts. */
export const factsSchema = (): object => ({
  $schema: 'https://json-schema.org/draft/2020-12/schema',
  title: 'Facts of a custody report',
  ...strictObject({ facts: Type.Array(Type.Ref('#/$defs/fact')), at: time }),
  $defs: factDefinitions,
});
