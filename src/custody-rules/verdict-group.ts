/**
 * Groups the keys and objects ("subjects") of a custody report whose facts (the inputs of the custody rules)
 * differ only in names, audit log entries and times. Such subjects get the same answers, so each group is
 * evaluated once.
 */
import { createHash } from 'node:crypto';
import type { Subject } from './evaluate-facts.ts';
import { type Fact, factsOfKind } from './facts.ts';
import { encryptedCopyName } from './names.ts';

/**
 * The kinds of fact that differ for each key and are left out of the hash. The records of who could once copy
 * the material (`ever`) are hashed separately, without their times.
 */
const history = new Set<Fact['fact']>(['ever', 'handed']);

/** Returns a hash that is equal for subjects with equivalent facts. */
export function verdictGroupOf(facts: readonly Fact[], subject: Subject): string {
  const names = ownNames(facts, subject);
  const hash = createHash('sha256');
  for (const fact of facts) {
    if (history.has(fact.fact)) continue;
    hash.update(JSON.stringify(fact, (key, value) => (key === 'entry' ? '' : (names.get(value) ?? value))));
  }
  const exposures = factsOfKind(facts, 'ever').map(({ party, material }) =>
    JSON.stringify([party, names.get(material) ?? material]),
  );
  for (const exposure of [...new Set(exposures)].sort()) hash.update(exposure);
  return hash.digest('hex').slice(0, DIGITS);
}

/** The length of the hash, in hexadecimal digits. */
const DIGITS = 16;

/**
 * Maps the names of the subject, its keys and its materials to placeholders, numbered in order of appearance.
 */
function ownNames(facts: readonly Fact[], subject: Subject): ReadonlyMap<unknown, string> {
  const names = [
    ...Object.values(subject),
    ...factsOfKind(facts, 'object').flatMap(({ object, material }) => [object, material]),
    ...factsOfKind(facts, 'material').flatMap(({ key, material }) => [
      key,
      material,
      encryptedCopyName(material),
    ]),
  ];
  return new Map([...new Set(names)].map((name, index) => [name, `#${index}`]));
}
