import { type Command, InvalidArgumentError } from 'commander';
import { parseAccountArgument } from '../id-arguments.ts';
import { callOperator } from '../operator-client.ts';
import { print, printJson } from '../output.ts';
import { addServerOptions } from '../program.ts';
import { readableSize } from '../progress.ts';

interface Options {
  readonly data: string;
  readonly json?: boolean;
}

export function registerLimit(storage: Command): void {
  const command = storage
    .command('limit')
    .description('limit how much the buckets, volumes and snapshots of an account may hold together')
    .argument('<account>', 'twelve digits', parseAccountArgument)
    .argument('<size>', 'such as 500GiB; `none` for no limit', parseLimit);
  addServerOptions(command).action(
    async (AccountId: string, limit: number | 'none', { data, json }: Options) => {
      const Limit = limit === 'none' ? undefined : limit;
      await callOperator(data, 'SetStorageLimit', { AccountId, Limit });
      if (json) printJson({ AccountId, Limit });
      else if (Limit === undefined) print(`Account ${AccountId} has no storage limit.`);
      else print(`Account ${AccountId} may store ${readableSize(Limit)}.`);
    },
  );
}

const UNITS = ['', 'KiB', 'MiB', 'GiB', 'TiB'];

function parseLimit(text: string): number | 'none' {
  if (text === 'none') return text;
  const match = /^([0-9]{1,15}) ?(|[KMGT]iB)$/.exec(text);
  const bytes = match ? Number(match[1]) * 1024 ** UNITS.indexOf(match[2] ?? '') : Number.NaN;
  if (Number.isSafeInteger(bytes)) return bytes;
  throw new InvalidArgumentError(
    'It must be a number of bytes, optionally with KiB, MiB, GiB or TiB; or `none`.',
  );
}
