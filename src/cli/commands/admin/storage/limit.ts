/** `lockholm admin storage limit`: sets how much an account may store, and how many HSMs it may have. */

import { type Command, InvalidArgumentError } from 'commander';
import { ACCOUNT_HELP } from '../../../client/id-arguments.ts';
import { callOperator } from '../../../client/operator-client.ts';
import { addServerOptions } from '../../../program/program.ts';
import { print, printJson } from '../../../terminal/output.ts';
import { readableSize } from '../../../terminal/progress.ts';

type Size = number | 'none' | 'default';

export function registerLimit(storage: Command): void {
  const command = storage
    .command('limit')
    .description('Set an account’s storage limit and HSM limit')
    .argument('<account>', ACCOUNT_HELP)
    .argument(
      '[size]',
      'the storage limit: a size such as 500GiB, `default` for a share of the free space, or `none`; omit it to set only --hsms',
      parseSize,
    )
    .option('--hsms <count>', 'the maximum number of HSMs, across all Regions', parseCount);
  addServerOptions(command).action(async (AccountId, size, { data, json, hsms }) => {
    if (size === undefined && hsms === undefined) command.error('error: give a size, --hsms, or both');
    const Limit = typeof size === 'number' ? size : undefined;
    const input = {
      AccountId,
      Limit,
      Unlimited: size === 'none' || undefined,
      KeepLimit: size === undefined || undefined,
      Hsms: hsms,
    };
    await callOperator(data, 'SetStorageLimit', input);
    if (json) return printJson(input);
    if (Limit !== undefined) print(`Account ${AccountId} may store ${readableSize(Limit)}.`);
    else if (size !== undefined)
      print(`Account ${AccountId} has ${size === 'none' ? 'no' : 'the default'} storage limit.`);
    if (hsms !== undefined) print(`The limit on the HSMs of account ${AccountId} is ${hsms}.`);
    const held = (await callOperator(data, 'GetStorageUsage', { AccountId })).Accounts[0]?.Bytes ?? 0;
    if (Limit !== undefined && held >= Limit)
      print(`It already holds ${readableSize(held)}, so it can add nothing until it deletes some of that.`);
  });
}

const UNITS = ['', 'KiB', 'MiB', 'GiB', 'TiB'];

function parseSize(text: string): Size {
  if (text === 'none' || text === 'default') return text;
  const match = /^([0-9]{1,15}) ?(|[KMGT]iB)$/.exec(text);
  const bytes = match ? Number(match[1]) * 1024 ** UNITS.indexOf(match[2] ?? '') : Number.NaN;
  if (Number.isSafeInteger(bytes)) return bytes;
  throw new InvalidArgumentError(
    'It must be a number of bytes, optionally with KiB, MiB, GiB or TiB; or `default`, or `none`.',
  );
}

function parseCount(text: string): number {
  if (/^[0-9]{1,6}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('It must be a whole number.');
}
