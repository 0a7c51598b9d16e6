/**
 * The list of problems for callers of the API: the console's home page, and `lockholm status --profile`.
 *
 * It comes from the monitor behind `lockholm status`. A finding's text can name any account's resources and the
 * server's paths, so a caller gets a text only if it is known to be the caller's own business.
 */

import { hostname } from 'node:os';
import type { ListedProblem } from '@lockholm/base/aws/shapes/lockholm';
import { isAllowed } from '@lockholm/platform/auth/authorizer';
import type { Problem } from '@lockholm/platform/service/problems';
import { noResource } from '@lockholm/platform/service/resolvers';
import type { LockholmAction } from '@lockholm/policy/own-actions';
import {
  describeMissingBackup,
  describeRisks,
  describeUnchecked,
  findMissingBackups,
  findUnsecured,
} from './account-problems.ts';
import { findKeysAtRisk } from './keys/at-risk.ts';
import { operation } from './operation.ts';

const SERVER_ACTION: LockholmAction = 'lockholm:ListServerProblems';

/** The advice of the detectors is for the operator. */
const OWNER_ADVICE = '`lockholm key-store list` shows the cause, and the command that fixes it.';

export const listProblems = operation('ListProblems', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: [],
  async run(_input, call, _, parts) {
    const { account } = call;
    const risks = await parts.keyScans.run(account, () => findKeysAtRisk(parts, account));
    const { problems, isOperatorAccount, hasTenants } = await parts.monitor.inspect();
    const isOperator = await isOperatorAccount(account);
    const seesServer =
      isOperator &&
      (await isAllowed(parts.authorizer, call, { action: SERVER_ACTION, resource: '*', account }));
    // The monitor's keys at risk are some minutes old, and at most ten.
    const found = problems.filter(({ kind, owner }) => kind !== 'KeyAtRisk' || owner?.account !== account);
    const ofAccount = [
      ...(await findUnsecured(parts.rows, seesServer ? undefined : account)),
      ...describeRisks(risks, call.time),
      ...describeUnchecked(risks, !seesServer && found.some(({ kind }) => kind === 'StateUnreadable')),
    ];
    if (seesServer) {
      // These two say that already.
      const isReported = found.some(({ kind }) => kind === 'BackupFailing' || kind === 'BackupStale');
      const ofBackup = isReported
        ? []
        : describeMissingBackup(parts.cloudHsm.images.whyNotBackedUp(undefined));
      return {
        Problems: [...serverView(found, account, await hasTenants()), ...ofAccount, ...ofBackup].sort(
          byUrgency,
        ),
        CoversServer: true,
        Unchecked: uncheckedOnServer(parts.live.current.store !== null),
      };
    }
    const ofBackups = await findMissingBackups(parts, account);
    return {
      Problems: [...ownerView(found, account), ...ofAccount, ...ofBackups].sort(byUrgency),
      CoversServer: false,
      Unchecked: [
        `The server itself, ${isOperator ? `which needs the permission ${SERVER_ACTION}` : 'which only its operator sees'}.`,
      ],
    };
  },
});

const describe = ({ kind, alert, level, summary, advice }: Problem) => ({
  Kind: kind,
  Alert: alert ?? kind,
  Level: level,
  Summary: summary,
  Advice: advice,
  Count: 1,
});

const resourceOf = ({ owner, command }: Problem) =>
  owner?.id !== undefined && { Resource: owner.id, Region: owner.region, Command: command };

/** Returns the findings about the account's own resources. Another tenant's notice is a problem to its owner. */
const ownerView = (problems: readonly Problem[], account: string): readonly ListedProblem[] =>
  problems
    .filter(({ owner }) => owner?.account === account)
    .map((problem) => ({
      ...describe(problem),
      ...resourceOf(problem),
      Detail: problem.detail,
      Advice: OWNER_ADVICE,
      IsNotice: false,
    }));

/**
 * Returns every finding. If the server has tenants, those that are not about the account's own resources are
 * only counted, because even a finding about the backup can name a tenant's volume.
 */
function serverView(
  problems: readonly Problem[],
  account: string,
  hasTenants: boolean,
): readonly ListedProblem[] {
  const Machine = hostname();
  const { shown = [], withheld = [] } = Object.groupBy(problems, ({ owner }) =>
    !hasTenants || owner?.account === account ? 'shown' : 'withheld',
  );
  const groups = Map.groupBy(withheld, ({ kind, isNotice }) => `${kind} ${isNotice}`);
  return [
    ...shown.map((problem) => ({
      ...describe(problem),
      ...(problem.owner?.account === account && resourceOf(problem)),
      Detail: problem.detail,
      IsNotice: problem.isNotice,
      Machine,
    })),
    ...groups
      .values()
      .flatMap(([first, ...others]) =>
        first ? [{ ...describe(first), Count: 1 + others.length, IsNotice: first.isNotice, Machine }] : [],
      ),
  ];
}

const byUrgency = (a: ListedProblem, b: ListedProblem): number =>
  Number(a.Level === 'warning') - Number(b.Level === 'warning');

const uncheckedOnServer = (isNode: boolean): readonly string[] => [
  `The recovery folder, which \`lockholm status\` checks on ${hostname()} while the folder is connected.`,
  ...(isNode ? [`The disks and certificates of the nodes other than ${hostname()}.`] : []),
];
