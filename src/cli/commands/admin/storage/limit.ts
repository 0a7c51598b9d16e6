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
    const input = limitInput(AccountId, size, hsms);
    await callOperator(data, 'SetStorageLimit', input);
    if (json) return printJson(input);
    if (size !== undefined) print(describeLimit(AccountId, size));
    if (hsms !== undefined) print(`The limit on the HSMs of account ${AccountId} is ${hsms}.`);
    await warnIfFull(data, AccountId, input.Limit);
  });
}

/** Returns the input of `SetStorageLimit`. The size `default` sets none of the three fields for storage. */
const limitInput = (AccountId: string, size: Size | undefined, hsms: number | undefined) => ({
  AccountId,
  Limit: typeof size === 'number' ? size : undefined,
  Unlimited: size === 'none' || undefined,
  KeepLimit: size === undefined || undefined,
  Hsms: hsms,
});

function describeLimit(account: string, size: Size): string {
  if (size === 'none') return `Account ${account} has no storage limit.`;
  if (size === 'default') return `Account ${account} has the default storage limit.`;
  return `Account ${account} may store ${readableSize(size)}.`;
}

/** Warns if the account already stores `limit` bytes or more. */
async function warnIfFull(data: string, AccountId: string, limit: number | undefined): Promise<void> {
  const { Accounts } = await callOperator(data, 'GetStorageUsage', { AccountId });
  const usedBytes = Accounts[0]?.Bytes ?? 0;
  if (limit !== undefined && usedBytes >= limit)
    print(
      `It already holds ${readableSize(usedBytes)}, so it can add nothing until it deletes some of that.`,
    );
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
