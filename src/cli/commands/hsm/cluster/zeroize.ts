/**
 * `lockholm hsm cluster zeroize`: erases every HSM of a cluster that can be erased, and names the others.
 *
 * This is an emergency command, so a damaged HSM does not keep it from erasing the rest. It exits with 0 only
 * if it has evidence for every HSM that is selected, that an authenticated HSM lists as a member, or that the
 * server on this machine has a record of. There are two kinds of evidence:
 *
 * - The HSM confirms its erasure on an authenticated connection.
 * - The server on this machine reports, on the operator's socket, that the HSM is zeroized.
 *
 * An HSM's own claim to be zeroized is not evidence. It has erased the key that authenticates it, so any
 * program at its address could make the same claim.
 */

import { messageOf } from '@lockholm/base/errors';
import { addressText } from '@lockholm/base/net/address';
import type { HsmPeer } from '@lockholm/keys/hsm/client';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { Command } from 'commander';
import { commandLine } from '../../../client/command-line.ts';
import { type Answer, setAnswerAction } from '../../../hsm-client/answer.ts';
import { findLocalCluster, type LocalCluster } from '../../../hsm-client/cluster-profile.ts';
import { addStateAdvice, type ConnectedHsm, connectToHsm } from '../../../hsm-client/connect.ts';
import { addLoginOptions, type Credentials, credentials, login } from '../../../hsm-client/login.ts';
import { type Target, targetsOf } from '../../../hsm-client/selection.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../../../terminal/failure.ts';
import type { OptionsOf } from '../../../terminal/options.ts';
import { unconfirmed } from '../zeroize.ts';

const defineCommand = (cluster: Command) =>
  addLoginOptions(
    cluster
      .command('zeroize')
      .summary('Erase every HSM of the cluster')
      .description(
        'Erase every HSM of the cluster. Select all HSMs, either with --cluster-id or with one --hsm for each. ' +
          'If an HSM cannot be erased, the command erases the others, names that HSM, and exits with code 3.',
      )
      .option('--yes', 'confirm that the HSMs are to be erased'),
  );

type Options = OptionsOf<typeof defineCommand>;

/** A selected HSM in which the administrator has a session. `members` are the HSM IDs of its cluster. */
interface Reached {
  readonly target: Target;
  readonly peer: HsmPeer;
  readonly hsm: ConnectedHsm;
  readonly members: readonly string[];
}

/** A selected HSM that cannot be erased. `peer` is set if the HSM has proved its identity. */
interface Failed {
  readonly target: Target;
  readonly peer?: HsmPeer;
  /** Whether the HSM has just detected tampering, to which it may respond by erasing itself. */
  readonly isTampered?: boolean;
  readonly problem: string;
}

/** An HSM that may still hold keys. Its ID is unknown if it was selected by address and not authenticated. */
interface Remaining {
  readonly hsmId: string | undefined;
  /** Names the HSM, and says why it is not erased and what to do about that. */
  readonly problem: string;
}

const isReached = (contact: Reached | Failed): contact is Reached => 'hsm' in contact;
const isFailed = (contact: Reached | Failed): contact is Failed => 'problem' in contact;
const idsOf = (hsms: readonly Reached[]): readonly string[] => [
  ...new Set(hsms.map(({ peer }) => peer.hsmId)),
];

export function registerZeroize(cluster: Command): void {
  setAnswerAction(defineCommand(cluster), async (options) => {
    using connections = new DisposableStack();
    const contacts = await contactAll(options, connections);
    const clusterId = requireOneCluster(contacts) ?? options.clusterId;
    const reached = contacts.filter(isReached);
    const members = reached.flatMap((each) => each.members);
    if (!options.yes && reached.length > 0) {
      const ids = idsOf(reached);
      const listed = await findLocalCluster(options.data, clusterId);
      const left = findRemaining(ids, contacts.filter(isFailed), members, listed);
      const lines = left.map(({ problem }) => `Cannot erase ${problem}\n`);
      throw unconfirmed(`${lines.join('')}This erases the HSMs ${ids.join(', ')}`);
    }
    const results = await Promise.all(contacts.map((each) => (isReached(each) ? erase(each) : each)));
    const erased = idsOf(results.filter(isReached));
    const listed = await findLocalCluster(options.data, clusterId);
    return report(erased, findRemaining(erased, results.filter(isFailed), members, listed), listed, options);
  });
}

/** Logs in to all selected HSMs at once, so that one that hangs delays the others by only one timeout. */
async function contactAll(
  options: Options,
  connections: DisposableStack,
): Promise<readonly (Reached | Failed)[]> {
  const { hsm, data, clusterId } = options;
  if (hsm === undefined && (await findLocalCluster(data, clusterId))?.Hsms.length === 0) return [];
  const targets = await targetsOf(options);
  const who = await credentials(options);
  return Promise.all(targets.map((target) => contact(target, options, who, connections)));
}

async function contact(
  target: Target,
  options: Options,
  who: Credentials,
  connections: DisposableStack,
): Promise<Reached | Failed> {
  let hsm: ConnectedHsm;
  try {
    hsm = await connectToHsm(target, { ...options, allowExpired: true }, true);
  } catch (error) {
    if (error instanceof Failure && error.exitCode === EXIT_USAGE) throw error;
    return { target, problem: describeConnectionError(target, error) };
  }
  const { connection } = hsm;
  connections.defer(() => connection.close());
  try {
    // The host of a locked or halted HSM can obtain its TLS key, so that HSM must not get the password.
    if (connection.peer.locked) throw new HsmError('state', 'it is not active');
    await login(hsm, who);
    const { members } = await connection.call('listMembers', {});
    return { target, peer: connection.peer, hsm, members: members.map(({ hsmId }) => hsmId) };
  } catch (error) {
    return failure(hsm, error);
  }
}

function describeConnectionError({ hsmId, address }: Target, error: unknown): string {
  const cause = error instanceof Failure ? error.cause : undefined;
  // The usual advice for this error assumes that the HSM should have a certificate.
  const problem =
    cause instanceof HsmError && cause.code === 'untrusted' && cause.detail === undefined
      ? `${addressText(address)}: Not authenticated (${cause.message}). It may be zeroized already, damaged, or not an HSM of the selected cluster and CA.`
      : messageOf(error);
  return hsmId === undefined ? problem : `${hsmId} at ${problem}`;
}

const failure = async (hsm: ConnectedHsm, error: unknown): Promise<Failed> => ({
  target: hsm.target,
  peer: hsm.connection.peer,
  isTampered: error instanceof HsmError && error.code === 'tampered',
  problem: messageOf(await addStateAdvice(error, hsm)),
});

/** Returns the cluster ID of the authenticated HSMs, if any. Throws a Failure if they have several. */
function requireOneCluster(contacts: readonly (Reached | Failed)[]): string | undefined {
  const peers = contacts.flatMap(({ peer }) => peer ?? []);
  if (new Set(peers.map(({ clusterId }) => clusterId)).size <= 1) return peers[0]?.clusterId;
  const hsms = peers.map(({ hsmId, clusterId }) => `${hsmId} of ${clusterId}`).join(', ');
  throw new Failure(
    `The selected HSMs belong to different clusters (${hsms}): nothing was done. Select only the HSMs of one cluster.`,
    EXIT_USAGE,
  );
}

const erase = (reached: Reached): Promise<Reached | Failed> =>
  reached.hsm.connection.call('zeroize', { hsmId: reached.peer.hsmId }).then(
    () => reached,
    (error: unknown) => failure(reached.hsm, error),
  );

const zeroizedIn = (listed: LocalCluster | undefined): readonly string[] =>
  (listed?.Hsms ?? []).filter(({ State }) => State === 'zeroized').map(({ HsmId }) => HsmId);

/** Returns the HSMs for which there is no evidence of erasure. `listed` is the local server's record. */
function findRemaining(
  erased: readonly string[],
  failed: readonly Failed[],
  members: readonly string[],
  listed: LocalCluster | undefined,
): readonly Remaining[] {
  const { Hsms = [], LostHsmIds = [] } = listed ?? {};
  const empty = [...erased, ...zeroizedIn(listed)];
  const idAt = ({ address }: Target) =>
    Hsms.find(({ Address: host, Port: port }) => addressText({ host, port }) === addressText(address))?.HsmId;
  const selected = failed.flatMap(({ target, peer, isTampered, problem }) => {
    const hsmId = peer?.hsmId ?? target.hsmId ?? idAt(target);
    // An HSM that has just proved its identity still has keys, whatever the server reports.
    const hasKeys = peer !== undefined && !isTampered;
    const isEmpty = hsmId !== undefined && (hasKeys ? erased : empty).includes(hsmId);
    return isEmpty ? [] : [{ hsmId, problem }];
  });
  const known = new Set([...members, ...Hsms.map(({ HsmId }) => HsmId), ...LostHsmIds]);
  const others = [...known.difference(new Set([...empty, ...selected.map(({ hsmId }) => hsmId)]))];
  return [
    ...selected,
    ...others.map((hsmId) =>
      LostHsmIds.includes(hsmId)
        ? {
            hsmId,
            problem: `${hsmId}: It was removed without being erased. Destroy its files on its machine.`,
          }
        : {
            hsmId,
            problem: `${hsmId}: It did not respond at any selected address. Add its address with --hsm.`,
          },
    ),
  ];
}

const REMAINING_COPIES = [
  'These copies of its keys remain:',
  '  The cluster’s backups, until you delete them. To list them: aws cloudhsmv2 describe-backups',
  '  The server’s backups and its folder spare-images, until you delete the cluster and its backups, and their retention ends.',
  '  Its hardware HSM, or the --backup-folder of its machine, if it has one.',
  'To destroy them, see "Zeroize a cluster" in docs/kms/cloudhsm-clusters.md.',
];

/** Returns the command's result. Throws a Failure if no HSM is known to be erased, although some exist. */
function report(
  erased: readonly string[],
  remaining: readonly Remaining[],
  listed: LocalCluster | undefined,
  options: Options,
): Answer {
  const others = [...erased, ...remaining.map(({ hsmId }) => hsmId)];
  const earlier = zeroizedIn(listed).filter((hsmId) => !others.includes(hsmId));
  const isComplete = remaining.length === 0;
  const lines = [
    ...(erased.length > 0 ? [`Zeroized: ${erased.join(', ')}.`] : []),
    ...(earlier.length > 0 ? [`Already zeroized, according to the server: ${earlier.join(', ')}.`] : []),
    ...(isComplete ? ['No HSM of the cluster holds keys.'] : describeRemaining(remaining, listed, options)),
  ];
  if (!isComplete && erased.length + earlier.length === 0)
    throw new Failure(['Nothing was erased.', ...lines].join('\n'));
  lines.push(...REMAINING_COPIES);
  return {
    data: {
      message: isComplete ? 'Zeroized' : 'Some HSMs may still hold keys',
      'hsm-ids': erased,
      'already-zeroized': earlier,
      'may-hold-keys': remaining.map(({ hsmId, problem }) => ({ 'hsm-id': hsmId, problem })),
    },
    text: lines.join('\n'),
    exitCode: isComplete ? 0 : EXIT_INCOMPLETE,
  };
}

function describeRemaining(
  remaining: readonly Remaining[],
  listed: LocalCluster | undefined,
  { data }: Options,
): readonly string[] {
  const ids = remaining.flatMap(({ hsmId }) => hsmId ?? []).filter((id) => !listed?.LostHsmIds?.includes(id));
  const hasUnknown = remaining.some(({ hsmId }) => hsmId === undefined);
  const server = listed === undefined ? {} : { data, region: listed.Region };
  const steps = [...ids, ...(hasUnknown ? ['HSM-ID'] : [])].map(
    (hsmId) => `  ${commandLine(server, 'hsm', 'mark-lost', hsmId, '--erase')}`,
  );
  return [
    'These HSMs may still hold keys:',
    ...remaining.map(({ problem }) => `  ${problem}`),
    ...(hasUnknown
      ? [
          'To see the ID at each address, and whether its StateMessage begins with "Zeroized": aws cloudhsmv2 describe-clusters',
        ]
      : []),
    ...(steps.length > 0
      ? [
          'Correct that and repeat this command. Or, while its machine is running, erase and delete an HSM without a login:',
        ]
      : []),
    ...steps,
  ];
}
