/** Selects keys by the filters of cloudhsm-cli, for the attributes that exist here. */
import { InvalidArgumentError } from 'commander';
import type { HsmConnection } from '../../../hsm/client/connection.ts';
import { HANDLE, LABEL } from '../../../hsm/protocol/values.ts';
import { Failure } from '../../failure.ts';
import { type KeyInfo, keyReference } from './describe.ts';

export interface KeyFilter {
  readonly handle?: string;
  readonly label?: string;
}

export const FILTER = 'key-reference=0x... or attr.label=...';

/** Parses `key-reference=0x...` or `attr.label=...`. Throws InvalidArgumentError. */
export function parseFilter(given: string): KeyFilter {
  const [, name, value = ''] = /^(key-reference|attr\.label)=(.*)$/s.exec(given) ?? [];
  const handle = value.replace(/^0x/i, '').toLowerCase();
  if (name === 'key-reference' && HANDLE.test(handle)) return { handle };
  if (name === 'attr.label' && LABEL.test(value)) return { label: value };
  throw new InvalidArgumentError(`It must be ${FILTER}`);
}

const PAGE = 500;

/** Returns the matching keys that the user owns or that are shared with it. */
export async function findKeys(
  connection: HsmConnection,
  { handle, label = '' }: KeyFilter = {},
): Promise<readonly KeyInfo[]> {
  if (handle !== undefined) return [(await connection.call('describeKey', { handle })).key];
  const found: KeyInfo[] = [];
  for (;;) {
    const { keys } = await connection.call('findKeys', {
      label,
      after: found.at(-1)?.handle ?? '',
      limit: PAGE,
    });
    found.push(...keys.map(copied));
    if (keys.length < PAGE) return found;
  }
}

/** A reply is a view of a buffer that is reused, so copy it. */
const copied = (key: KeyInfo): KeyInfo => ({ ...key, checkValue: Buffer.from(key.checkValue) });

/** Returns the only matching key, and rejects if there is none or several. `what` names the key in error messages. */
export async function findOne(connection: HsmConnection, filter: KeyFilter, what = 'key'): Promise<KeyInfo> {
  const [first, ...more] = await findKeys(connection, filter);
  if (first === undefined)
    throw new Failure(
      `There is no ${what} with label ${filter.label} that this user may use: lockholm hsm key list`,
    );
  if (more.length > 0)
    throw new Failure(
      `${more.length + 1} keys have the label ${filter.label}. Specify which ${what}: ` +
        [first, ...more].map(({ handle }) => `key-reference=${keyReference(handle)}`).join(', '),
    );
  return first;
}
