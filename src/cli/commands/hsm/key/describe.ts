/**
 * Reads and formats the description of an HSM key. The description has the fields of AWS's cloudhsm-cli, and
 * adds the key's origin, exports, uses and lineage (an id that all copies of the key share).
 */

import type { HsmConnection, ReplyOf } from '@lockholm/keys/hsm/client';
import {
  type KeyProtection,
  type KeyUsage,
  keyOrigins,
  keyProtections,
  keyUsages,
} from '@lockholm/keys/hsm/protocol/values';
import type { Answer } from '../../../hsm-client/answer.ts';
import { printFacts, printTable } from '../../../terminal/output.ts';
import { showAttributes, showTemplates, templateText } from './attributes.ts';

export type KeyInfo = ReplyOf<'describeKey'>['key'] & {
  readonly attributes: ReturnType<typeof showAttributes>;
  readonly protection: KeyProtection;
  readonly templates: ReturnType<typeof showTemplates>;
};

/** Formats a key handle as cloudhsm-cli does. */
export const keyReference = (handle: string): string => `0x${handle}`;

/** Reads the description and the attributes of a key. */
export async function describeKey(connection: HsmConnection, handle: string): Promise<KeyInfo> {
  const [{ key }, { attributes }, { protection }] = await Promise.all([
    connection.call('describeKey', { handle }),
    connection.call('getAttributes', { handle, types: [] }),
    connection.call('describeProtection', { handle }),
  ]);
  return {
    ...key,
    checkValue: Buffer.from(key.checkValue),
    attributes: showAttributes(attributes),
    templates: showTemplates(attributes),
    // Treat an unknown level as the weakest: the key is only as safe as its wrapped copies.
    protection: keyProtections[protection] ?? 'as-its-blob',
  };
}

const usageOf = ({ usage }: KeyInfo): KeyUsage => keyUsages[usage] ?? 'data';
const originOf = ({ origin }: KeyInfo) => keyOrigins[origin] ?? 'imported';

/** Returns the description of a key for `--json`. */
export function keyData(key: KeyInfo) {
  return {
    'key-reference': keyReference(key.handle),
    'key-info': {
      'key-owners': [{ username: key.owner }],
      'shared-users': key.sharedWith.map((username) => ({ username })),
    },
    attributes: {
      'check-value': `0x${Buffer.from(key.checkValue).toString('hex')}`,
      ...key.attributes,
      ...key.templates,
      usage: usageOf(key),
    },
    ...(usageOf(key) !== 'public' && { protection: key.protection }),
    origin: originOf(key),
    created: new Date(key.created).toISOString(),
    lineage: key.lineage,
    exports: key.exports,
    uses: key.uses,
  };
}

/** Returns a text such as `rsa 2048 private-key`. */
const typeOf = ({ attributes: each }: KeyInfo): string =>
  [
    each.curve ?? each['key-type'],
    each['modulus-size-bits'] ?? 8 * Number(each['key-length-bytes']),
    each.class,
  ]
    .filter(Boolean)
    .join(' ');

/** Describes in a word whether the key can leave the HSMs. */
function exportStatus(key: KeyInfo): string {
  if (usageOf(key) === 'public') return '-';
  if (key.exports > 0) return `exported ${key.exports} times`;
  if (key.extractable) return 'allowed';
  return key.neverExtractable ? 'never' : 'no longer';
}

/**
 * The text for each protection level. `--json` prints the levels' identifiers instead, because scripts rely
 * on them.
 */
const protectionText: Readonly<Record<KeyInfo['protection'], string>> = {
  'never-leaves': 'stays in the HSMs',
  'trusted-wrap': 'needs a trusted key',
  'as-its-blob': 'may have copies',
};

const protectionOf = (key: KeyInfo): string =>
  usageOf(key) === 'public' ? '-' : protectionText[key.protection];

/** Prints a table with one row per key. */
export const printKeys = (keys: readonly KeyInfo[]): void =>
  printTable(
    ['KEY', 'LABEL', 'FOR', 'OWNER', 'SHARED WITH', 'EXPORT', 'USES', 'PROTECTION', 'TYPE'],
    keys.map((key) => [
      keyReference(key.handle),
      key.label,
      key.attributes.trusted ? `${usageOf(key)},trusted` : usageOf(key),
      key.owner,
      key.sharedWith.join(',') || '-',
      exportStatus(key),
      String(key.uses),
      protectionOf(key),
      typeOf(key),
    ]),
  );

/** Prints the attributes of one key, one per line. */
export function printKey(key: KeyInfo): void {
  printFacts([
    ['key', keyReference(key.handle)],
    ['label', key.label],
    ['type', typeOf(key)],
    ['for', usageOf(key)],
    ['owner', key.owner],
    ...(key.sharedWith.length === 0 ? [] : [['shared with', key.sharedWith.join(', ')] as const]),
    ['origin', `${originOf(key)}, ${new Date(key.created).toISOString()}`],
    ['origin id', `${key.lineage} (the same for all copies of the key)`],
    ['check value', Buffer.from(key.checkValue).toString('hex')],
    ['export', exportStatus(key)],
    ['protection', protectionOf(key)],
    ...['trusted', 'wrap-with-trusted'].flatMap((name) =>
      key.attributes[name] ? [[name, 'true'] as const] : [],
    ),
    ...(key.protection !== 'never-leaves' &&
    usageOf(key) !== 'public' &&
    Object.keys(key.templates).length > 0
      ? [['note', 'a wrapped copy of this key does not keep its templates'] as const]
      : []),
    ...Object.entries(key.templates).map(([name, imposed]) => [name, templateText(imposed)] as const),
    ['uses', `${key.uses} on this HSM`],
  ]);
}

/** Returns the output of a command whose result is one key. */
export const keyAnswer = (key: KeyInfo, message?: string): Answer => ({
  data: { key: keyData(key), ...(message !== undefined && { message }) },
  text: () => printKey(key),
});
