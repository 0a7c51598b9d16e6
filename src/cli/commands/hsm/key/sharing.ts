/** `lockholm hsm key share` and `unshare`: grant and revoke another crypto user's permission to use a key. */

import type { Command } from 'commander';
import { setChangeAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { requireRole, roleOption } from '../../../hsm-client/roles.ts';
import { offlineMembers, whereConfirmed } from '../../../hsm-client/unreached.ts';
import { keyReference } from './describe.ts';
import { filterOption, findOne } from './key-filter.ts';

export interface Sharing {
  readonly name: 'share' | 'unshare';
  /** The HSM call to send. */
  readonly message: 'shareKey' | 'unshareKey';
  readonly description: string;
  /** The verb in the result: "USER `done` KEY". */
  readonly done: string;
}

export function registerSharing(key: Command, { name, message, description, done }: Sharing): void {
  const command = key
    .command(name)
    .description(description)
    .addOption(filterOption('--filter').makeOptionMandatory())
    .requiredOption('--username <name>', 'the name of the other crypto user')
    .addOption(roleOption());
  setChangeAction(addLoginOptions(command), async (options) => {
    const { username, filter } = options;
    const { handle, members } = await withUserSession(options, async ({ connection }) => {
      await requireRole(connection, username, options.role);
      const found = await findOne(connection, filter);
      await connection.call(message, { handle: found.handle, user: username });
      return { handle: found.handle, members: await offlineMembers(connection) };
    });
    return {
      data: { message: `Key ${name}d successfully`, 'key-reference': keyReference(handle), username },
      text: `${username} ${done} ${keyReference(handle)}${whereConfirmed(members)}.`,
      unreached: {
        members,
        effect: `${username} may ${name === 'share' ? 'not' : 'still'} be able to use the key there.`,
      },
    };
  });
}
