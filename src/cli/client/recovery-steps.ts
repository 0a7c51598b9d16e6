/** The printed steps that secure an account after a compromise, and resume it after a restore. */

import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { secureWithNewKeyCommands } from '@lockholm/platform/auth/root-key-steps';
import { quoteForShell } from '../terminal/output.ts';
import { fetchCustodians } from './approval-request.ts';
import { withTarget } from './command-line.ts';

/** The server for which the commands are printed. */
export interface StepsTarget {
  readonly data: string;
  /** Whether the server requires multi-party approval. Custodians are the people who approve. */
  readonly hasCustodians: boolean;
}

export interface UnsecuredAccount {
  readonly id: string;
  readonly isSuspended: boolean;
}

export const findStepsTarget = async (data: string): Promise<StepsTarget> => ({
  data,
  hasCustodians: (await fetchCustodians(data)) !== null,
});

/** Returns the flags that make a command write an approval request, if the server requires approval. */
export const requestFlags = ({ hasCustodians }: StepsTarget, name: string, reason: string): string =>
  hasCustodians ? ` --request ${name}.json --by NAME --reason '${reason}'` : '';

export const rotateStolenCommand = (target: StepsTarget): string =>
  `lockholm seal rotate --stolen --data ${quoteForShell(target.data)}` +
  requestFlags(target, 'rotate', 'The server was compromised');

export const resumeCommand = (id: string, target: StepsTarget): string =>
  `lockholm account resume ${id} --data ${quoteForShell(target.data)}` +
  requestFlags(target, `resume-${id}`, 'Reviewed after the restore');

/** Returns the lines that name each account, and list the commands that revoke its stolen credentials. */
export function describeSecuring(
  accounts: readonly UnsecuredAccount[],
  target: StepsTarget,
): readonly string[] {
  if (accounts.length === 0) return [];
  return [
    'A tenant runs login and secure itself. For your own accounts on a server from init, first run:',
    '  export AWS_SHARED_CREDENTIALS_FILE=RECOVERY_FOLDER/credentials',
    ...accounts.flatMap(({ id, isSuspended }) => [
      isSuspended
        ? `Account ${id} is suspended. Secure it, and then resume it:`
        : `Account ${id} is ACTIVE, so its stolen credentials still work. Secure it now:`,
      ...(isSuspended ? stepsIfSuspended : stepsIfActive)(id, target).map((step) => `  ${step}`),
    ]),
  ];
}

/**
 * Returns the steps for an account that is not suspended. Its old access keys still work, so some owners can
 * replace them without help from the operator.
 */
function stepsIfActive(id: string, target: StepsTarget): readonly string[] {
  if (target.hasCustodians) return ['lockholm account secure --profile PROFILE'];
  return id === FIRST_ACCOUNT
    ? [withTarget('lockholm account secure', { data: target.data })]
    : withNewKey(id, target);
}

const stepsIfSuspended = (id: string, target: StepsTarget): readonly string[] => [
  ...withNewKey(id, target),
  resumeCommand(id, target),
];

const withNewKey = (id: string, { data, hasCustodians }: StepsTarget): readonly string[] =>
  secureWithNewKeyCommands(id, hasCustodians).map((step) => withTarget(step, { data }));
