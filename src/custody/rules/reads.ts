/** Rules 5, 6 and 28: who reads a place. */
import { at, has, joined, member, type Rule, reads, ruleNumbers } from './clause.ts';

/** 5 reads(C,Pl) :- reader(P,Pl), P in C. */
export const readerReadsPlace: Rule = (world) =>
  world.each('reader').map((reader) => ({
    rule: ruleNumbers.readerReadsPlace,
    head: reads(reader.place),
    body: [member(reader.party)],
    facts: [reader],
  }));

/** 28 reads(C,Pl) :- opens(X,Pl), has(C,X). */
export const credentialReadsPlace: Rule = (world) =>
  world.each('opens').map((opens) => ({
    rule: ruleNumbers.credentialReadsPlace,
    head: reads(opens.place),
    body: [has(opens.secret)],
    facts: [opens],
  }));

/**
 * 6 reads(C,Pl) :- place(Pl,_,H,_), (at(C,H) or provider(P,H), P in C). A sealed memory does not seal a disk.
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
