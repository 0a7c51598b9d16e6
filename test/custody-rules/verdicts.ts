/** Names for expected verdicts. Each yields the short form that `cellText` gives in a report. */
const letters = {
  operator: 'O',
  'seal holder': 'K',
  'third party': 'X',
  tenant: 'T',
  'operator and tenant': 'O and T',
  unknown: 'not known',
} as const;
type Helper = keyof typeof letters;

/** Whether an actor can obtain the key material, and whether it can use the key. */
export interface Access {
  readonly material: string | undefined;
  readonly use: string | undefined;
}

/** The actor needs no help. */
export const alone = 'alone';

/** The actor needs the help of any one of these. */
export const needs = (...anyOf: readonly Helper[]): string =>
  anyOf.map((helper) => letters[helper]).join(' or ');

/** Like `needs`, but the actor contributes nothing itself: neither a locked copy nor a part of a secret. */
export const onlyThrough = (...anyOf: readonly Helper[]): string => `${needs(...anyOf)}.`;

/** The same verdict for material and use. */
export const both = (verdict: string): Access => ({ material: verdict, use: verdict });
