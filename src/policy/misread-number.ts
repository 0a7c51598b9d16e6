/**
 * Finds JSON numbers that lose their spelling when they are parsed. A condition that compares text would
 * compare 1.10 as "1.1", so a Deny on "1.10" would never match. AWS does not document which text it compares.
 */
import { isObject } from '@lockholm/base/text/json';
import { operatorNamed } from './operators.ts';

/** The operators that compare the value of a number, however it is spelled. */
const BY_VALUE = /Numeric|Date/;

/**
 * Returns advice for the first such number in a condition of a JSON text. Returns undefined if there is none,
 * or if the text cannot be parsed.
 */
export function findMisreadNumber(json: string): string | undefined {
  let advice: string | undefined;
  // A reviver sees an operator after its values, so it marks each such number with a symbol.
  const revive = (name: string, value: unknown, { source }: { source?: string } = {}): unknown => {
    if (typeof value === 'number') return String(value) === source ? value : Symbol(source);
    if (!isObject(value) || operatorNamed(name) === undefined || BY_VALUE.test(name)) return value;
    const written = Object.values(value)
      .flat()
      .find((each) => typeof each === 'symbol')?.description;
    if (written !== undefined)
      advice ??= `Put the number ${written} of the condition ${name} in quotes. Without them, it is compared as "${Number(written)}".`;
    return value;
  };
  try {
    JSON.parse(json, revive);
  } catch {
    // The caller's own parsing reports the error.
  }
  return advice;
}
