/** `lockholm hsm zeroize`: erases the keys and users of one HSM. */

import type { Command } from 'commander';
import { setAnswerAction } from '../../hsm-client/answer.ts';
import { addStateAdvice, connectToHsm } from '../../hsm-client/connect.ts';
import {
  addLoginOptions,
  type Credentials,
  credentials,
  type LoginOptions,
  login,
} from '../../hsm-client/login.ts';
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
    const target = await targetNamed(options, hsmId);
    if (!options.yes) throw unconfirmed(`This erases the HSM ${hsmId}`);
    const { clusterId } = await zeroizeOne(target, options, await credentials(options));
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

async function targetNamed(options: Options, hsmId: string): Promise<Target> {
  const targets = await targetsOf(options);
  const named = targets.find((target) => target.hsmId === hsmId);
  if (named !== undefined) return named;
  for (const target of targets.filter((each) => each.hsmId === undefined)) {
    const { connection } = await connectToHsm(target, options, true);
    connection.close();
    if (connection.peer.hsmId === hsmId) return target;
  }
  throw new Failure(`None of the selected HSMs is ${hsmId}: nothing was done.`, EXIT_USAGE);
}

/** Logs in to one HSM, erases its keys and users, and returns the IDs of the HSM and its cluster. */
export async function zeroizeOne(
  target: Target,
  options: LoginOptions,
  who: Credentials,
): Promise<{ readonly hsmId: string; readonly clusterId: string }> {
  const hsm = await connectToHsm(target, options, false);
  try {
    const { connection } = await login(hsm, who);
    const { hsmId } = connection.peer;
    await connection.call('zeroize', { hsmId });
    return connection.peer;
  } catch (error) {
    throw await addStateAdvice(error, hsm);
  } finally {
    hsm.connection.close();
  }
}
