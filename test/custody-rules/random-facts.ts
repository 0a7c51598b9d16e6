/** Small random sets of facts, complete but for what the defaults add. */
import type { Fact, Facts, FactWithoutBasis } from '../../src/custody-rules/facts.ts';
import type { Random } from '../support/random.ts';
import { NOW } from './arrangement.ts';

const parties = ['a', 'b', 'c', 'd', 'e'] as const;
const secrets = ['m', 'seal', 'domain-key', 'credential'] as const;
const some = (random: Random, most: number, make: () => FactWithoutBasis): readonly FactWithoutBasis[] =>
  Array.from({ length: random.below(most + 1) }, make);

const basis = { basis: 'assumed', because: 'a test' } as const;

export function randomFacts(random: Random): Facts {
  const facts: readonly FactWithoutBasis[] = [
    ...parties.map(
      (party): FactWithoutBasis => ({
        fact: 'party',
        party,
        kind: random.pick(['staff', 'root', 'approver', 'tenant', 'attacker-with-disk']),
        owner: random.pick(['operator', 'operator', 'tenant', 'somebody']),
      }),
    ),
    { fact: 'material', key: 'k', material: 'm' },
    { fact: 'came', material: 'm', from: random.pick(['inside', 'inside', 'receipt', 'outside']) },
    ...['api-process', 'engine'].map(
      (process): FactWithoutBasis => ({
        fact: 'proc',
        process,
        role: process,
        host: random.pick(['h', 'i']),
        user: random.pick(['u', 'v']),
        state: random.pick(['run', 'run', 'locked', 'stop']),
      }),
    ),
    { fact: 'tls', process: 'api-process' },
    ...['disk', 'backup'].map(
      (place): FactWithoutBasis => ({
        fact: 'place',
        place,
        kind: 'data',
        host: random.pick(['h', 'i', 'j']),
      }),
    ),
    ...['h', 'i', 'j'].map((host): FactWithoutBasis => ({ fact: 'root', party: random.pick(parties), host })),
    ...(random.below(2) === 0 ? [{ fact: 'quorum', secret: 'seal', k: 2 } as const] : []),
    ...some(random, 3, () => ({ fact: 'share', party: random.pick(parties), secret: 'seal' })),
    ...(random.below(4) === 0 ? [{ fact: 'sole', party: random.pick(parties), material: 'm' } as const] : []),
    ...(random.below(4) === 0 ? [{ fact: 'sealedmem', host: 'h' } as const] : []),
    ...(random.below(4) === 0
      ? [{ fact: 'destroyed', secret: 'm', place: 'disk', entry: '1' } as const]
      : []),
    ...some(random, 8, () => positiveFact(random)),
  ];
  return { at: NOW, facts: facts.map((fact) => ({ ...fact, basis }) as Fact) };
}

/** A fact that lets somebody do more, never less. */
export function positiveFact(random: Random): FactWithoutBasis {
  const party = random.pick(parties);
  const secret = random.pick(secrets);
  const process = random.pick(['api-process', 'engine']);
  const place = random.pick(['disk', 'backup']);
  const host = random.pick(['h', 'i', 'j']);
  const facts: readonly FactWithoutBasis[] = [
    { fact: 'root', party, host },
    { fact: 'provider', party, host },
    { fact: 'account', party, user: random.pick(['u', 'v']) },
    { fact: 'net', party, process },
    { fact: 'holder', party, secret },
    { fact: 'reader', party, place },
    { fact: 'mem', process, secret },
    { fact: 'live', process, key: 'k' },
    { fact: 'unlocks', secret, process },
    { fact: 'passes', process, key: 'k' },
    { fact: 'chooses', party, process, mode: random.pick(['auto', 'tenant']) },
    { fact: 'accepts', process, credential: 'credential', key: 'k', for: 'use' },
    { fact: 'stored', secret, place, under: 'clear' },
    { fact: 'stored', secret: 'm', place, under: random.pick(['seal', 'domain-key']) },
    { fact: 'stored', secret: 'domain-key', place, under: 'seal' },
  ];
  return random.pick(facts);
}
