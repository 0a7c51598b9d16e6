/**
 * The custody rules that derive which storage places, such as folders and backups, a coalition (a group of
 * people, companies or roles) can read. A rule returns clauses, whose conclusion (`head`) follows from their
 * premises (`body`). The rule numbers are those in docs/internals/custody-model.md.
 */
import { at, has, joined, member, type Rule, reads, ruleNumbers } from '../clause.ts';

/** Rule 5: a coalition can read a place if a member is one of its readers. */
export const readerReadsPlace: Rule = (world) =>
  world.each('reader').map((reader) => ({
    rule: ruleNumbers.readerReadsPlace,
    head: reads(reader.place),
    body: [member(reader.party)],
    facts: [reader],
  }));

/** Rule 16: a coalition can read a place if it has a credential for it. */
export const credentialReadsPlace: Rule = (world) =>
  world.each('opens').map((opens) => ({
    rule: ruleNumbers.credentialReadsPlace,
    head: reads(opens.place),
    body: [has(opens.secret)],
    facts: [opens],
  }));

/**
 * Rule 6: a coalition can read a place if it controls the host, or includes the hosting provider.
 * Confidential ("sealed") memory does not protect disks from the provider.
 */
export const hostReadsPlace: Rule = (world) => [
  ...world.each('place').flatMap((place) =>
    place.host === undefined
      ? []
      : [
          {
            rule: ruleNumbers.hostReadsPlace,
            head: reads(place.place),
            body: [at(place.host)],
            facts: [place],
          },
        ],
  ),
  ...joined(
    world.each('place'),
    world.each('provider'),
    (place, provider) => place.host === provider.host,
  ).map(([place, provider]) => ({
    rule: ruleNumbers.hostReadsPlace,
    head: reads(place.place),
    body: [member(provider.party)],
    facts: [place, provider],
  })),
];
