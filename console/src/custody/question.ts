/**
 * Stores the question of a custody page in the URL, so that the page can be shared. A question consists of a
 * resource (`subject`), a potential reader (`who`) and any simulated changes (`supposed`).
 */
import { useSearchParams } from 'react-router';
import type { WhatIf } from '../api/lockholm.ts';

export const parents = [{ text: 'Custody report', path: '/custody' }];

/** The changes that can be simulated, with their labels. */
export const changes = {
  'own-hsms': 'HSMs on another machine of mine',
  disconnected: 'Key store disconnected',
  exported: 'Key exported to KMS',
  stopped: 'Server switched off',
} as const satisfies Record<WhatIf | 'stopped', string>;
export type Change = keyof typeof changes;
export const allChanges = Object.keys(changes) as readonly Change[];

export interface Question {
  readonly subject: string;
  /** The potential reader, such as the operator. It is empty until the user has chosen one. */
  readonly who: string;
  readonly supposed: readonly Change[];
}

export function useQuestion(): readonly [Question, (change: Partial<Question>) => void] {
  const [search, setSearch] = useSearchParams();
  const question = {
    subject: search.get('subject') ?? '',
    who: search.get('who') ?? '',
    supposed: allChanges.filter((change) => search.getAll('if').includes(change)),
  };
  return [question, (change) => setSearch(searchOf({ ...question, ...change }))];
}

const searchOf = ({ subject = '', who = '', supposed = [] }: Partial<Question>) =>
  new URLSearchParams([
    ['subject', subject],
    ...(who === '' ? [] : [['who', who]]),
    ...supposed.map((change) => ['if', change]),
  ]);

export const custodyPath = (question: Partial<Question>): string => `/custody?${searchOf(question)}`;

/** Returns the input fields that AskCustody and DescribeCustody share. */
export const inputOf = ({ subject, supposed }: Omit<Question, 'who'>) => ({
  Subject: subject,
  WhatIf: supposed.filter((change) => change !== 'stopped'),
  Stopped: supposed.includes('stopped'),
});
