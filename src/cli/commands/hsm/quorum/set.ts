/**
 * `lockholm hsm quorum`: shows or sets how many administrators must approve key exports and sensitive
 * changes.
 */

import type { QuorumDescription as Quorum } from '@lockholm/keys/hsm/client/oversight';
import { MAX_QUORUM, modes } from '@lockholm/keys/hsm/protocol/values';
import { type Command, InvalidArgumentError } from 'commander';
import { type Answer, setAnswerAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, credentials, type HsmSession, withSession } from '../../../hsm-client/login.ts';
import { changePasswordCommand } from '../../../hsm-client/quorum-state.ts';
import { confirm } from '../../../terminal/confirm.ts';
import { Failure } from '../../../terminal/failure.ts';
import { holderSteps } from './unlock-code-holder.ts';

export function registerQuorum(hsm: Command): void {
  const command = hsm
    .command('quorum')
    .argument(
      '[number]',
      'how many administrators must approve; 1 turns quorum authentication off (default: show the current number)',
      parseSize,
    )
    .summary('Show or set quorum authentication (M of N)')
    .description(
      'Show or set quorum authentication (M of N). With a quorum, several administrators must approve every key export, and every change that could give access to keys. See docs/kms/hsm-quorum-authentication.md.',
    )
    .option('--yes', 'do not ask for confirmation');
  setAnswerAction(addLoginOptions(command), async (options, size) => {
    const who = await credentials(options);
    const before = await withSession(options, who, readQuorum);
    if (size === undefined || size === before.quorum.size) return answerOf(before);
    if (size > 1) requireAdministrators(before.quorum, size);
    if (size > before.quorum.size) await confirm(effectsOf(before.quorum, size), 'Set it?', options.yes);
    return withSession(options, who, async (session) => {
      await session.connection.call('setQuorum', { size });
      return answerOf(await readQuorum(session));
    });
  });
}

function parseSize(given: string): number {
  const size = Number(given);
  if (Number.isInteger(size) && size >= 1 && size <= MAX_QUORUM) return size;
  throw new InvalidArgumentError(`It must be a number from 1 to ${MAX_QUORUM}.`);
}

const readQuorum = async ({ connection }: HsmSession) => ({
  clusterId: connection.peer.clusterId,
  quorum: await connection.call('describeQuorum', {}),
  mode: modes[(await connection.call('info', {})).mode],
});

/** Returns the administrators whose password was set by another person. */
const withGivenPassword = ({ administrators }: Quorum): readonly string[] =>
  administrators.filter(({ hasOwnPassword }) => !hasOwnPassword).map(({ user }) => user);

/**
 * Throws a Failure unless there are more than `size` administrators, each with a password of their own
 * choice. The HSM enforces this too, but checking first gives advice before the confirmation prompt.
 */
function requireAdministrators(quorum: Quorum, size: number): void {
  const count = quorum.administrators.length;
  if (count <= size)
    throw new Failure(
      `A quorum of ${size} needs ${size + 1} administrators, so that one lost password does not lock you out. ` +
        `The cluster has ${count}. To add one:\n  lockholm hsm user create --role admin --username NAME`,
    );
  const given = withGivenPassword(quorum);
  if (given.length > 0)
    throw new Failure(
      [
        'An administrator who has set the password of another could approve twice. Each of these must choose their own:',
        ...given.map(changePasswordCommand),
      ].join('\n  '),
    );
}

const namesOf = ({ administrators }: Quorum): string => administrators.map(({ user }) => user).join(', ');

const effectsOf = (quorum: Quorum, size: number): readonly string[] => [
  `Exporting a key, changing users or HSMs, and connecting a key store will need ${size} of: ${namesOf(quorum)}.`,
  `If fewer than ${size} of them can log in, none of that can be done again. Lowering the quorum needs ${size} too.`,
];

const AUTOMATIC_UNLOCK =
  "The cluster is in automatic unlock mode, so the server's operator can decrypt its files without approval. To end that:\n" +
  '  lockholm hsm mode manual';

function answerOf({ clusterId, quorum, mode }: Awaited<ReturnType<typeof readQuorum>>): Answer {
  const { size, since, administrators } = quorum;
  const data = {
    quorum: size,
    ...(size > 1 && { since: new Date(since).toISOString() }),
    administrators: administrators.map(({ user, hasOwnPassword }) => ({
      username: user,
      'own-password': hasOwnPassword,
    })),
  };
  if (size === 1)
    return {
      data,
      text: `${clusterId} has no quorum, so one person can export a key. Administrators: ${namesOf(quorum)}.`,
    };
  const lines = [
    `${clusterId} needs ${size} of these administrators for exports and changes: ${namesOf(quorum)}.`,
    ...withGivenPassword(quorum).map(
      (user) => `${user} cannot approve until: ${changePasswordCommand(user)}`,
    ),
    'That protects keys, not the data under them. Attach the policy "Require keys in HSMs" too: docs/kms/hsm-quorum-authentication.md',
    ...(mode === 'automatic' ? [AUTOMATIC_UNLOCK] : []),
  ];
  return { data, text: `${lines.join('\n')}\n\n${holderSteps(clusterId)}` };
}
