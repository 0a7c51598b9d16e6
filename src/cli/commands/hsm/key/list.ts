/** `lockholm hsm key list`: lists the keys in the HSMs that the user can use. */

import type { Command } from 'commander';
import { setAnswerAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { parseCount } from '../../../hsm-client/number.ts';
import { print } from '../../../terminal/output.ts';
import { keyData, keyReference, printKey, printKeys } from './describe.ts';
import { filterOption, findKeys } from './key-filter.ts';

const EXPORT_HELP = `
EXPORT is "allowed" for an extractable key, and "never" for one that was generated as not extractable.
It is "no longer" for a key that cannot leave now, but came from outside or was extractable before.`;

export function registerList(key: Command): void {
  const command = key
    .command('list')
    .summary('List the keys that you can use')
    .description(
      'List the keys that you can use. This includes your own keys, keys shared with you, and all public keys and certificates.',
    )
    .addOption(filterOption('--filter', 'only these keys'))
    .option('--max-items <count>', 'list at most this many keys (default: all)', parseCount)
    .option('--starting-token <token>', 'continue from the next_token of the previous page', parseCount)
    .option('--verbose', 'show all attributes of each key')
    .addHelpText('after', EXPORT_HELP);
  setAnswerAction(addLoginOptions(command), async (options) => {
    const all = await withUserSession(options, ({ connection }) => findKeys(connection, options.filter));
    const { startingToken: start = 0, maxItems = all.length } = options;
    const keys = all.slice(start, start + maxItems);
    const short = keys.map(({ handle, label }) => ({
      'key-reference': keyReference(handle),
      attributes: { label },
    }));
    return {
      data: {
        matched_keys: options.verbose ? keys.map(keyData) : short,
        total_key_count: all.length,
        returned_key_count: keys.length,
        ...(start + maxItems < all.length && { next_token: String(start + maxItems) }),
      },
      text() {
        if (!options.verbose) printKeys(keys);
        for (const [i, each] of options.verbose ? keys.entries() : []) {
          if (i > 0) print('');
          printKey(each);
        }
      },
    };
  });
}
