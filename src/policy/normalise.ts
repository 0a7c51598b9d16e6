/**
 * Converts a policy to the normalised form in which AWS returns key, bucket and trust policies. (AWS returns
 * identity-based policies exactly as they were sent.)
 */
import { parseAccountId, rootArn } from '@lockholm/base/ids';
import { isObject } from '@lockholm/base/text/json';
import { isWildcardPrincipal } from './document.ts';

/**
 * Returns an equivalent policy in which Statement is a list, other lists of one are strings, account ids are
 * root ARNs, and condition values are strings. Malformed parts are kept, because early versions stored
 * policies unchecked.
 */
export const normalisePolicy = (policy: unknown): unknown =>
  mapMembers(policy, (value, name) =>
    name === 'Statement' ? [value].flat().map((statement) => mapMembers(statement, normaliseElement)) : value,
  );

function normaliseElement(value: unknown, name: string): unknown {
  if (name === 'Principal' || name === 'NotPrincipal')
    return isWildcardPrincipal(value)
      ? '*'
      : mapMembers(value, (names, kind) => mapValues(names, kind === 'AWS' ? expandAccount : String));
  if (name === 'Condition')
    return mapMembers(value, (keys) => mapMembers(keys, (values) => mapValues(values, String)));
  return mapValues(value, String);
}

function expandAccount(name: string): string {
  const account = parseAccountId(name);
  return account === undefined ? name : rootArn(account);
}

const mapMembers = (value: unknown, map: (member: unknown, name: string) => unknown): unknown =>
  isObject(value)
    ? Object.fromEntries(Object.entries(value).map(([name, member]) => [name, map(member, name)]))
    : value;

function mapValues(value: unknown, map: (text: string) => string): unknown {
  const values = [value].flat().map((each) => (typeof each === 'object' ? each : map(String(each))));
  return values.length === 1 ? values[0] : values;
}

/**
 * Escapes the characters above U+00FF in a policy's JSON, because KMS and IAM accept them only in that form.
 */
export const escapeWideCharacters = (json: string): string =>
  json.replaceAll(/[\u0100-\uffff]/g, (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, '0')}`);
