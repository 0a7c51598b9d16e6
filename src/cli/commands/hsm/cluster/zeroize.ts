/**
 * `lockholm hsm cluster zeroize`: erases every HSM of a cluster, after checking that the user has selected
 * all of its HSMs and no others.
 */

import type { Command } from 'commander';
import { setAnswerAction } from '../../../hsm-client/answer.ts';
import { addStateAdvice, connectToHsm } from '../../../hsm-client/connect.ts';
import { addLoginOptions, type Credentials, credentials, login } from '../../../hsm-client/login.ts';
import { type Target, targetsOf } from '../../../hsm-client/selection.ts';
import { EXIT_USAGE, Failure } from '../../../terminal/failure.ts';
import type { OptionsOf } from '../../../terminal/options.ts';
import { unconfirmed, zeroizeOne } from '../zeroize.ts';

const defineCommand = (cluster: Command) =>
  addLoginOptions(
    cluster
      .command('zeroize')
      .summary('Erase every HSM of the cluster')
      .description(
        'Erase every HSM of the cluster. Select all HSMs, either with --cluster-id or with one --hsm for each.',
      )
      .option('--yes', 'confirm that the HSMs are to be erased'),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerZeroize(cluster: Command): void {
  setAnswerAction(defineCommand(cluster), async (options) => {
    const targets = await targetsOf(options);
    const who = await credentials(options);
    const members = await requireAll(targets, options, who);
    if (!options.yes) throw unconfirmed(`This erases the HSMs ${members.join(', ')}`);
    const erased: string[] = [];
    for (const target of targets) {
      const { hsmId } = await zeroizeOne(target, options, who).catch((error: unknown) => {
        throw withPartialResult(error, erased);
      });
      erased.push(hsmId);
    }
    return {
      data: { message: 'Zeroized', 'hsm-ids': erased },
      text: `Zeroized: ${erased.join(', ')}. Backups of the cluster, or its hardware HSM, still hold its keys: aws cloudhsmv2 describe-backups`,
    };
  });
}

/** Returns the IDs of the cluster's HSMs. Rejects with a Failure unless `targets` are exactly those HSMs. */
async function requireAll(
  targets: readonly Target[],
  options: Options,
  who: Credentials,
): Promise<readonly string[]> {
  const membersByHsm = new Map<string, ReadonlySet<string>>();
  for (const target of targets) {
    const hsm = await connectToHsm(target, options, false);
    try {
      const { connection } = await login(hsm, who);
      const { members } = await connection.call('listMembers', {});
      membersByHsm.set(connection.peer.hsmId, new Set(members.map(({ hsmId }) => hsmId)));
    } catch (error) {
      throw await addStateAdvice(error, hsm);
    } finally {
      hsm.connection.close();
    }
  }
  const selected = [...membersByHsm.keys()];
  for (const [hsmId, members] of membersByHsm) requireSameHsms(selected, members, hsmId);
  return selected;
}

function requireSameHsms(selected: readonly string[], members: ReadonlySet<string>, listedBy: string): void {
  const foreign = selected.filter((hsmId) => !members.has(hsmId));
  if (foreign.length > 0)
    throw new Failure(
      `The cluster of ${listedBy} does not include ${foreign.join(', ')}: nothing was done. Select only the HSMs of one cluster.`,
      EXIT_USAGE,
    );
  const missing = [...members].filter((member) => !selected.includes(member));
  if (missing.length === 0) return;
  throw new Failure(
    `The cluster has ${missing.join(', ')} too, which is not selected: nothing was done. Select it with a further --hsm.`,
    EXIT_USAGE,
  );
}

function withPartialResult(error: unknown, erased: readonly string[]): unknown {
  if (!(error instanceof Failure) || erased.length === 0) return error;
  return new Failure(`${error.message}\nZeroized before that: ${erased.join(', ')}.`, error.exitCode, error);
}
