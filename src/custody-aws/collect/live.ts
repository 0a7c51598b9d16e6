/**
 * Signs in to real AWS accounts and collects their settings for `lockholm custody aws`. The command loads the
 * AWS SDK only through this file, so `--demo` and `--from` do not need it.
 */

import type { AskCode } from '@lockholm/aws-clients/profile';
import { EXIT_USAGE, Failure } from '@lockholm/base/failure';
import { type AccountEntry, assumeRoles, enterOrganization, ROLE_ARN } from './accounts.ts';
import { connectToAws } from './connection.ts';
import { Recording, type SendToAws } from './recording.ts';
import { type AccountSurvey, checkRegions, surveyAccount } from './survey.ts';

/** The options that choose the accounts and Regions to read. They are named after the command's flags. */
export interface LiveOptions {
  readonly profile?: readonly string[] | undefined;
  /** The ARNs of the roles to assume with the profile. */
  readonly role?: readonly string[] | undefined;
  /** The name of the role to assume in each account of the profile's organization. */
  readonly organization?: string | undefined;
  readonly region?: readonly string[] | undefined;
  /** The data folder of a local server, whose AWS files are not trusted. */
  readonly data: string;
}

/** The callbacks through which the collector asks and informs the user. */
export interface Interaction {
  readonly askMfaCode: AskCode;
  /** `end` is called after signing in, and again after reading. */
  readonly progress: { show(text: string): void; end(): void };
}

/**
 * Collects the settings of the selected accounts. The accounts are read one at a time, which limits the
 * number of open connections. The returned `recording` holds AWS's responses.
 */
export async function examineLive(
  options: LiveOptions,
  interaction: Interaction,
  { withTags = false } = {},
): Promise<{ recording: Recording; surveys: readonly AccountSurvey[] }> {
  checkOptions(options);
  const { progress } = interaction;
  const entries = new Map<string, AccountEntry>();
  // An account that is named twice is examined once.
  for (const entry of await signInToAll(options, interaction).finally(progress.end))
    entries.getOrInsert(entry.account.id, entry);
  const accounts = [...entries.values()].map(({ account }) => account);
  const surveys: AccountSurvey[] = [];
  let sent = 0;
  let answered = 0;
  const send: SendToAws = async (request) => {
    sent++;
    try {
      return await entries.get(request.account)?.send?.(request);
    } finally {
      const place = `account ${surveys.length + 1} of ${accounts.length} (${accounts[surveys.length]?.id})`;
      progress.show(`Reading ${place}: ${++answered} of ${sent} calls so far`);
    }
  };
  const recording = new Recording({ at: new Date().toISOString(), isDemo: false, accounts }, send);
  try {
    await checkRegions(recording);
    for (const account of accounts) {
      surveys.push(await surveyAccount(recording, account, { withTags }));
      // Close the connections of all accounts, because reading one account can involve keys in the others.
      for (const { close } of entries.values()) close?.();
    }
  } finally {
    progress.end();
  }
  return { recording, surveys };
}

function checkOptions({ profile = [], role = [], organization, region = [] }: LiveOptions): void {
  const usage = (message: string) => new Failure(message, EXIT_USAGE);
  const wrongRegion = region.find((name) => !/^[a-z][a-z0-9-]*\d$/.test(name));
  if (wrongRegion !== undefined)
    throw usage(`"${wrongRegion}" is not the name of a Region, such as eu-central-1.`);
  const wrongRole = role.find((arn) => !ROLE_ARN.test(arn));
  if (wrongRole !== undefined)
    throw usage(`"${wrongRole}" is not the ARN of a role, such as arn:aws:iam::111122223333:role/audit.`);
  if (organization !== undefined && !/^[\w+=,.@/-]+$/.test(organization))
    throw usage('--organization takes the name of a role, such as audit, and not its ARN.');
  if ((role.length > 0 || organization) && profile.length > 1)
    throw usage('With --role or --organization, name only the one profile that assumes the roles.');
}

/** Signs in to all accounts before any is read, so that a wrong profile fails at once. */
async function signInToAll(
  { profile: profiles, role: roles, organization, region, data }: LiveOptions,
  { askMfaCode, progress }: Interaction,
): Promise<readonly AccountEntry[]> {
  const signIn = { profile: profiles?.[0], regions: [...new Set(region)], askCode: askMfaCode, data };
  // Show no progress during the first sign-in, which may prompt for an MFA code.
  const onNext = (done: number, total: number) => {
    if (done > 0) progress.show(`Signing in to account ${done + 1} of ${total}`);
  };
  if (organization) return enterOrganization(signIn, organization, onNext);
  if (roles) return assumeRoles(signIn, roles, onNext);
  const entries: AccountEntry[] = [];
  for (const profile of profiles ?? [undefined])
    entries.push(await connectToAws({ ...signIn, profile, role: undefined }));
  return entries;
}
