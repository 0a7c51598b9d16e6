import type { Command } from 'commander';
import { setAnswerAction } from '../answer.ts';
import { addLoginOptions, withUserSession } from '../login.ts';
import { savePin } from './pins.ts';

export function registerReplace(clusterKey: Command): void {
  const command = clusterKey
    .command('replace')
    .description(
      'replace the key that certifies the HSMs; run it on the machine of an HSM, with all HSMs active',
    );
  setAnswerAction(addLoginOptions(command), (options) =>
    withUserSession(options, async ({ connection }) => {
      const { clusterKey: key, notReached } = await connection.call('replaceClusterKey', {});
      await savePin(connection.peer, key);
      const missed = notReached.map(
        (id) => `\n${id} was not reached. It keeps the former key until it reconnects.`,
      );
      return {
        data: { 'cluster-key': key, 'not-reached': notReached },
        text:
          `The new cluster key is ${key}. It is pinned here: give it to other clients, as --cluster-key.\n` +
          `Earlier backups have the former key. If that was copied, change all passwords.${missed.join('')}`,
      };
    }),
  );
}
