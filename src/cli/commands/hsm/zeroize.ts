/** `lockholm hsm zeroize`: erases the keys and users of one HSM. */

import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { Command } from 'commander';
import { setAnswerAction } from '../../hsm-client/answer.ts';
import { findLocalCluster } from '../../hsm-client/cluster-profile.ts';
import { connectToHsm, withHsmAt } from '../../hsm-client/connect.ts';
import { addLoginOptions, credentials, login } from '../../hsm-client/login.ts';
import { type Target, targetsOf } from '../../hsm-client/selection.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';

const defineCommand = (hsm: Command) =>
  addLoginOptions(
    hsm
      .command('zeroize')
      .argument('<hsm-id>', 'the HSM ID (hsm-...)')
      .summary('Erase one HSM')
      .description(
        'Erase one HSM. Its keys and users are permanently lost, unless another HSM or a backup has them.',
      )
      .option('--yes', 'confirm that the HSM is to be erased'),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerZeroize(hsm: Command): void {
  setAnswerAction(defineCommand(hsm), async (options, hsmId = '') => {
    const listed = await findLocalCluster(options.data, options.clusterId);
    const isErased = listed?.Hsms.some(({ HsmId, State }) => HsmId === hsmId && State === 'zeroized');
    const clusterId = isErased ? options.clusterId : await zeroize(hsmId, options);
    return {
      data: { message: 'Zeroized', 'hsm-id': hsmId },
      text: `${hsmId} is zeroized. It keeps its audit log; to remove it: aws cloudhsmv2 delete-hsm --cluster-id ${clusterId} --hsm-id ${hsmId}`,
    };
  });
}

/** Returns the Failure that warns of data loss and asks for `--yes`. */
export const unconfirmed = (what: string): Failure =>
  new Failure(
    `${what}. Keys that exist nowhere else cannot be recovered, and backups may lack recent keys: ` +
      'aws cloudhsmv2 describe-backups. To continue, add --yes.',
    EXIT_USAGE,
  );

/** Returns the selected HSM that has this ID. Other HSMs need not respond. Rejects with a Failure. */
async function targetNamed(options: Options, hsmId: string): Promise<Target> {
  const targets = await targetsOf(options);
  const named = targets.find((target) => target.hsmId === hsmId);
  if (named !== undefined) return named;
  const problems: string[] = [];
  for (const target of targets.filter((each) => each.hsmId === undefined)) {
    try {
      const { connection } = await connectToHsm(target, { ...options, allowExpired: true }, true);
      connection.close();
      if (connection.peer.hsmId === hsmId) return target;
    } catch (error) {
      if (!(error instanceof Failure && error.cause instanceof HsmError)) throw error;
      problems.push(error.message);
    }
  }
  if (problems.length === 0)
    throw new Failure(`None of the selected HSMs is ${hsmId}: nothing was done.`, EXIT_USAGE);
  throw new Failure([`${hsmId} was not reached: nothing was done.`, ...problems].join('\n'));
}

/** Logs in to the HSM, erases its keys and users, and returns the ID of its cluster. */
async function zeroize(hsmId: string, options: Options): Promise<string> {
  const target = await targetNamed(options, hsmId);
  if (!options.yes) throw unconfirmed(`This erases the HSM ${hsmId}`);
  const who = await credentials(options);
  return withHsmAt(target, { ...options, allowExpired: true }, async (hsm) => {
    const { connection } = await login(hsm, who);
    await connection.call('zeroize', { hsmId });
    return connection.peer.clusterId;
  });
}
