/** Finds the operations, members and enumeration values that a model of botocore has and Lockholm lacks. */
import type { Shape } from '../../src/base/aws/shape.ts';

interface Reference {
  readonly shape: string;
}

interface BotocoreShape {
  readonly members?: Readonly<Record<string, Reference>>;
  readonly member?: Reference;
  readonly key?: Reference;
  readonly value?: Reference;
  readonly enum?: readonly string[];
}

/** The part of botocore's `service-2.json` that is compared. */
export interface BotocoreModel {
  readonly operations: Readonly<Record<string, { readonly input?: Reference; readonly output?: Reference }>>;
  readonly shapes: Readonly<Record<string, BotocoreShape>>;
}

/** The operations that Lockholm implements, by name. One without shapes is compared only by its name. */
export type Implemented = ReadonlyMap<string, { readonly input?: Shape; readonly output?: Shape | null }>;

/** Returns the gaps, sorted, in the forms `Operation`, `Structure.Member` and `Enumeration=VALUE`. */
export function findGaps({ operations, shapes }: BotocoreModel, implemented: Implemented): string[] {
  function compare(reference: Reference | undefined, ours: Shape | null | undefined): readonly string[] {
    if (reference === undefined || ours === undefined) return [];
    const { members = {}, member, key, value, enum: values = [] } = shapes[reference.shape] ?? {};
    if (ours?.type === 'list') return compare(member, ours.member);
    if (ours?.type === 'map') return [...compare(key, ours.key), ...compare(value, ours.value)];
    // A string without an enumeration accepts every value.
    if (ours?.type === 'string')
      return values
        .filter((each) => ours.enum?.includes(each) === false)
        .map((each) => `${reference.shape}=${each}`);
    const known = ours?.type === 'structure' ? ours.members : {};
    return Object.entries(members).flatMap(([name, inner]) =>
      name in known ? compare(inner, known[name]) : `${reference.shape}.${name}`,
    );
  }
  const gaps = Object.entries(operations).flatMap(([name, { input, output }]) => {
    const ours = implemented.get(name);
    return ours === undefined ? name : [...compare(input, ours.input), ...compare(output, ours.output)];
  });
  return [...new Set(gaps)].sort();
}
