/** Selects keys in an HSM by cloudhsm-cli's filters, such as `attr.label=payroll`. */

import type { HsmConnection } from '@lockholm/keys/hsm/client';
import { type AttributeValues, templateOf } from '@lockholm/keys/hsm/protocol/attributes';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { HANDLE } from '@lockholm/keys/hsm/protocol/values';
import { InvalidArgumentError, Option } from 'commander';
import { Failure } from '../../../terminal/failure.ts';
import { parseAttribute } from './attributes.ts';
import { describeKey, type KeyInfo, keyReference } from './describe.ts';

export interface KeyFilter {
  readonly handle?: string;
  readonly attributes?: AttributeValues;
}

export const FILTER = 'key-reference=0x... or attr.NAME=VALUE, such as attr.label=payroll';

/** Parses one condition, and adds it to the conditions in `before`. Throws InvalidArgumentError. */
export function parseFilter(given: string, before: KeyFilter = {}): KeyFilter {
  if (given.startsWith('attr.'))
    return { ...before, attributes: parseAttribute(given.slice('attr.'.length), before.attributes) };
  const handle = /^key-reference=(?:0x)?(.*)$/is.exec(given)?.[1]?.toLowerCase() ?? '';
  if (HANDLE.test(handle)) return { ...before, handle };
  throw new InvalidArgumentError(`It must be ${FILTER}`);
}

/** Returns an option that takes conditions, all of which a key must meet. */
export const filterOption = <Flag extends string>(flag: Flag, what = 'the key') =>
  new Option(`${flag} <filter...>`, `${what}: ${FILTER}`).argParser(parseFilter);

/** Returns the matching keys and certificates that the user may use. */
export async function findKeys(
  connection: HsmConnection,
  { handle, attributes }: KeyFilter = {},
): Promise<readonly KeyInfo[]> {
  if (handle !== undefined && attributes === undefined) return [await describeKey(connection, handle)];
  const { handles } = await connection.call('findObjects', { template: templateOf(attributes ?? {}) });
  const found: KeyInfo[] = [];
  for (const each of handles.filter((each) => each === (handle ?? each))) {
    try {
      found.push(await describeKey(connection, each));
    } catch (error) {
      // The key may have been deleted since the search.
      if (!(error instanceof HsmError && error.code === 'not-found')) throw error;
    }
  }
  return found;
}

/**
 * Returns the only matching key, and rejects unless exactly one key matches.
 * @param what The key's description in error messages.
 * @param suitable Selects among several matches, because the two keys of a pair often share a label. It is
 * ignored if no match satisfies it.
 */
export async function findOne(
  connection: HsmConnection,
  filter: KeyFilter,
  what = 'key',
  suitable = (_: KeyInfo) => true,
): Promise<KeyInfo> {
  const all = await findKeys(connection, filter);
  const [first, ...more] = all.some(suitable) ? all.filter(suitable) : all;
  const { LABEL: label, ...others } = filter.attributes ?? {};
  const wanted =
    label === undefined || Object.keys(others).length > 0 ? 'attributes of the filter' : `label ${label}`;
  if (first === undefined)
    throw new Failure(`There is no ${what} with ${wanted} that this user may use: lockholm hsm key list`);
  if (more.length > 0)
    throw new Failure(
      `${more.length + 1} keys have the ${wanted}. Specify which ${what}: ` +
        [first, ...more].map(({ handle }) => `key-reference=${keyReference(handle)}`).join(', '),
    );
  return first;
}

/**
 * Whether a key has this attribute, whatever its value. Only private and secret keys have `sign`, for
 * example.
 */
export const hasAttribute =
  (name: string) =>
  (key: KeyInfo): boolean =>
    name in key.attributes;
