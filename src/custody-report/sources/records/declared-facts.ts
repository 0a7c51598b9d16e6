/** Converts declarations, as the configuration has them, to facts: the input of the custody rules. */

import { type Fact, type FactName, vocabulary } from '@lockholm/custody-rules/facts';
import type { Declared } from './declarations.ts';

const isFactName = (name: string): name is FactName => Object.hasOwn(vocabulary, name);

/** Converts declarations to facts without checking them. Unknown kinds of fact are skipped. */
export const declaredFacts = (declared: readonly Declared[]): readonly Fact[] =>
  declared.flatMap(({ fact, about, declaredBy: by, declaredAt: at }) => {
    if (!isFactName(fact)) return [];
    const basis = { basis: 'declared', by, at } as const;
    const fields = Object.entries(about).map(([key, value]) => [key, fieldValue(fact, key, value)]);
    return [{ fact, ...Object.fromEntries(fields), basis } as Fact];
  });

function fieldValue(fact: FactName, key: string, value: string): unknown {
  const fields: Readonly<Record<string, unknown>> = vocabulary[fact];
  return fields[key] === 'count' ? Number(value) : value;
}
