import type { Command } from 'commander';
import { setChangeAction } from '../../../hsm-client/answer.ts';
import { savePin } from '../../../hsm-client/cluster-key-pins.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';

/**
 * Registers `lockholm hsm cluster-key replace`, which replaces the key that certifies a cluster's HSMs. It
 * also pins the new key in this user's local state.
 */
export function registerReplace(clusterKey: Command): void {
  const command = clusterKey
    .command('replace')
    .summary('Replace the cluster key, which certifies the HSMs')
    .description(
      'Replace the cluster key, which certifies the HSMs. Run this command on the machine of an HSM. All HSMs must be active.',
    );
  setChangeAction(addLoginOptions(command), (options) =>
    withUserSession(options, async ({ connection }) => {
      const { clusterKey: key, notReached } = await connection.call('replaceClusterKey', {});
      await savePin(connection.peer, key);
      return {
        data: { 'cluster-key': key, 'not-reached': notReached },
        text:
          `The new cluster key is ${key}. It is pinned here: give it to other clients, as --cluster-key.\n` +
          `Earlier backups have the former key. If that was copied, change all passwords.`,
        unreached: { members: notReached, effect: 'The former key may still be in use there.' },
      };
    }),
  );
}
