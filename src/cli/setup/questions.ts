/**
 * The questions of `lockholm init`. Each one can be answered at a prompt, with a flag, or in the `--answers`
 * file.
 *
 * `init` derives a flag from each question. A new flag also needs a heading in
 * ../terminal/init-help-groups.ts.
 */
import { X509Certificate } from 'node:crypto';
import { accessSync, constants, readFileSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { parseSshKey } from '@lockholm/base/crypto/ssh-signature';
import { readTextFileSync } from '@lockholm/base/files/text-file';
import { OPERATOR_ACCOUNT, parseAccountId } from '@lockholm/base/ids';
import { processUser } from '@lockholm/base/processes/process-user';
import { joinList, listOf } from '@lockholm/base/text/comma-list';
import { parseYamlDocument } from '@lockholm/base/text/yaml';
import {
  COMPANY_COUNTRIES,
  hostingQuestion,
  OWN_PREMISES,
  YOUR_COUNTRIES,
} from '@lockholm/custody-rules/jurisdictions';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import { parsePostgresUrl } from '@lockholm/platform/database/postgres/address';
import { isIdentifying } from '@lockholm/policy/sso-trust';
import { integer, networks, oneOf, path } from '@lockholm/settings/parsers';
import { NotAllowed } from '@lockholm/settings/problems';
import { machinesRow, type WrittenRow, writtenRows } from '@lockholm/settings/table';
import { defaultSelfHosted, jurisdictionsIn, tryDeclaring } from '../declarations/answers.ts';
import { OURSELVES } from '../declarations/names.ts';
import { defaultInstallPaths, layoutFor } from '../installation/layout.ts';
import { parseAdministrators } from './administrators.ts';

/** Valid answers, by the names of their flags. Paths are absolute. */
export type Answers = Readonly<Record<string, string | undefined>>;

export interface Question {
  /** The name of the flag, without its dashes. */
  readonly key: string;
  /** The placeholder for the flag's value in the help, such as `<file>`. */
  readonly takes: string;
  /** The text of the prompt and of the help. */
  readonly text: string;
  /**
   * Set if only a server with several operators or with customers needs the answer. The help lists such
   * questions last.
   */
  readonly isForProviders?: true;
  /** Validates an answer, and resolves its paths against `folder`. Throws if it is invalid. */
  readonly parse: (answer: string, folder: string) => string;
  /** Throws if the plan would refuse a typed answer, so that the question is repeated at once. */
  readonly check?: (answer: string, earlier: Answers) => void;
  /** Returns whether the question applies, given the earlier answers. By default it does. */
  readonly applies?: (earlier: Answers) => boolean;
  /**
   * Returns the default answer, which may be empty. Without a default, a question that applies must be
   * answered.
   */
  readonly fallback?: (earlier: Answers) => string;
}

/** Reads a list of public keys, each `NAME=FILE` or `NAME.pub`. Throws if a file is not such a key. */
export const peopleIn = (text: string | undefined, folder = '/') =>
  listOf(text).map((item) => {
    const at = item.indexOf('=');
    const file = resolve(folder, item.slice(at + 1));
    const name = at < 0 ? basename(file, '.pub') : item.slice(0, at);
    if (!/^[a-z][a-z0-9._@-]{0,63}$/.test(name))
      throw new NotAllowed(`give a name in lower case, as in ana=${file}`);
    const key = parseSshKey(readTextFileSync(file).trim());
    if (key === undefined)
      throw new NotAllowed(`${file} is not a public key from ssh-keygen -t ed25519 or -t ed25519-sk`);
    return { name, file, sshKey: key.text };
  });

/** Returns the common fields of a question that takes the public SSH keys of at least `least` people. */
const keyFiles = (least: number) => ({
  takes: '<files>',
  fallback: () => '',
  parse(answer: string, folder: string) {
    const people = peopleIn(answer, folder);
    if (people.length < least)
      throw new NotAllowed(`name at least ${least} people, so that a lost key can be replaced`);
    return joinList(people.map(({ name, file }) => `${name}=${file}`));
  },
});
const jurisdictions = { takes: '<jurisdictions>', parse: (answer: string) => jurisdictionsIn(answer).join() };
const yesOrNo = { takes: '<yes|no>', parse: oneOf(['yes', 'no']), fallback: () => 'no' };
const count = (min: number, max: number) => ({
  takes: '<number>',
  parse: (answer: string) => String(integer(min, max)(answer)),
  fallback: () => String(min),
});

/** Matches the settings that name a file which must exist before the setup. */
const INPUT_FILES = /^tls-(?:cert|key)$|-(?:credentials|password-file)$/;

/** Converts the definition of a server setting to a question. */
function questionFor({ key, takes = '', description, parse }: WrittenRow): Question {
  const isPath = takes === '<file>' || takes.startsWith('<folder');
  return {
    key,
    takes,
    text: description,
    ...(INPUT_FILES.test(key) && { check: (file: string) => accessSync(file, constants.R_OK) }),
    parse(answer, folder) {
      parse(answer, folder);
      if (key === 'store' && parsePostgresUrl(answer).password() !== '')
        throw new NotAllowed('leave the password out of the URL, and give it with --store-password-file');
      return isPath && !isBucketUrl(answer) ? resolve(folder, answer) : answer;
    },
  };
}

/**
 * The settings that `init` accepts and writes to the configuration file. `--dev` is excluded because it is
 * for tests, `--init` because a server with custodians (multi-party approval) does not apply it, and `--as`
 * because it is a separate option.
 */
export const passedSettings = [...writtenRows.filter((row) => row !== machinesRow), machinesRow].filter(
  ({ key, takes }) => takes && key !== 'init' && key !== 'as',
);

/** Returns the question for a server setting, with some of its fields replaced. */
const setting = (key: string, changes: Partial<Question>): readonly Question[] =>
  passedSettings.filter((row) => row.key === key).map((row) => ({ ...questionFor(row), ...changes }));

/** The values of `--seal-needs`: what is needed to unseal the server at each start. */
export const SEAL_NEEDS = ['nothing', 'people', 'machine'] as const;

/** The `applies` of a question that is never prompted for. */
const never = () => false;
/** The `fallback` of an optional question. */
const none = () => '';
const places = ({ folder }: Answers) => defaultInstallPaths(layoutFor(folder));
/** Whether the answers describe a high-availability cluster, that is, name a PostgreSQL database. */
const hasNodes = ({ store }: Answers) => store !== undefined;
const hasKeyHost = ({ machines = '' }: Answers): boolean =>
  [parseYamlDocument(machines).toJS()].flat().some((entry) => entry?.kind === 'key-host');
const hasSeal = (answers: Answers) => !hasKeyHost(answers);
const hasCustodians = ({ custodians }: Answers) => custodians !== undefined;
const allowsOrders = (answers: Answers) => answers['legal-orders'] === 'yes';

function bucketQuestions(name: string): readonly Question[] {
  const applies = (answers: Answers) => isBucketUrl(answers[name] ?? '');
  return [
    ...setting(`${name}-endpoint`, { text: 'the S3 endpoint of that bucket', applies }),
    ...setting(`${name}-credentials`, { text: 'an AWS credentials file for that bucket', applies }),
  ];
}

/**
 * The questions that apply only with `--as`, which sets up a host instead of a server. Their answers become
 * the entry of the server in the setting `machines`.
 */
export const machineQuestions: readonly Question[] = [
  {
    key: 'server',
    takes: '<addresses>',
    text: 'with --as: the IP address of the server, or the addresses of its nodes, separated by commas; for an off-site backup, [USER@]HOST[:PORT] for SSH',
    parse: (answer: string) => networks(answer).join(),
  },
  {
    key: 'address',
    takes: '<host>',
    text: 'with --as: the name or address at which servers reach this machine',
  },
  {
    key: 'profile',
    takes: '<name>',
    text: 'the AWS profile of the account, for a tenant’s HSM host or to add SSO to an existing server',
  },
  {
    key: 'zones',
    takes: '<zones>',
    text: 'for a tenant’s HSM host: the availability zones that it serves (default: all)',
  },
].map((question) => ({ parse: String, ...question, applies: never }));

const hasSignIn = (answers: Answers) => 'sign-in' in answers;

/**
 * Returns the certificate in a file as base64 DER, which is what the setting stores. That form is accepted as
 * an answer too, so that printed answers can be repeated.
 */
function certificateIn(answer: string, folder: string): string {
  const isInline = answer.startsWith('MII') && answer.length > 255;
  const bytes = isInline ? Buffer.from(answer, 'base64') : readFileSync(resolve(folder, answer));
  try {
    return new X509Certificate(bytes).raw.toString('base64');
  } catch {
    throw new NotAllowed('name a file with a certificate in PEM');
  }
}

/** The questions about SSO. They can also be answered for a server that is already set up. */
export const signInQuestions: readonly Question[] = [
  ...setting('sign-in', {
    text: 'the issuer URL of your identity provider, for single sign-on (OIDC)',
    fallback: none,
  }),
  ...setting('sign-in-client', {
    text: 'this server’s client ID at the identity provider',
    applies: hasSignIn,
  }),
  ...setting('sign-in-ca', {
    takes: '<file>',
    text: 'the CA certificate of the identity provider (PEM), if it uses a private CA',
    parse: certificateIn,
    applies: hasSignIn,
    fallback: none,
  }),
  {
    key: 'administrators',
    takes: '<names>',
    text: 'the groups and users that administer the account, separated by commas; a name with @ is a user, unless written as group:NAME; put a name that contains a comma in double quotes',
    parse(answer) {
      parseAdministrators(answer);
      return joinList(listOf(answer));
    },
    applies: hasSignIn,
  },
  {
    key: 'replace-trust',
    ...yesOrNo,
    text: 'if the role administrators already exists, replace its trust policy to allow exactly the names in --administrators',
    applies: never,
  },
  {
    key: 'groups-claim',
    takes: '<claim>',
    text: 'the token claim that lists a user’s groups; for Entra ID, use roles',
    parse: String,
    applies: hasSignIn,
    check(claim, { 'sign-in-claim': nameClaim = 'email' }) {
      if (!isIdentifying(claim, nameClaim))
        throw new Error('Give a claim whose name ends in groups or roles.');
    },
    fallback: () => 'groups',
  },
  {
    key: 'sign-in-operator',
    takes: '<name>',
    text: `who operates the identity provider and could therefore sign in as any user, such as Microsoft, or "${OURSELVES}" if you run it on your own premises`,
    parse: String,
    check: (name, earlier) => tryDeclaring({ issuer: `${earlier['sign-in']}=${name}` }),
    applies: hasSignIn,
  },
  {
    key: 'sign-in-jurisdiction',
    ...jurisdictions,
    text: `the jurisdictions of the identity provider’s operator, such as IE,US: ${COMPANY_COUNTRIES}`,
    applies: ({ 'sign-in-operator': operator = OURSELVES }) => operator !== OURSELVES,
  },
];

/** All questions, in the order in which they are asked. */
export const questions: readonly Question[] = [
  {
    key: 'folder',
    takes: '<folder>',
    text: 'install in this folder, for the current user (default: ~/lockholm-server, or system-wide for root; ~/lockholm-hsms for a tenant’s HSM host); for an off-site backup, the mount point of its disk',
    parse: path,
    applies: never,
  },
  ...machineQuestions,
  ...setting('public-url', {
    text: 'the URL at which clients reach the server',
    fallback: ({ listen }) => `https://${hostname()}:${listen?.split(':').at(-1) ?? 4566}`,
  }),
  ...setting('store', {
    text: 'for high availability, an empty PostgreSQL database: postgres://USER@HOST/DATABASE',
    fallback: none,
  }),
  ...setting('store-password-file', {
    text: 'a file with the database password',
    applies: hasNodes,
    fallback: none,
  }),
  ...setting('store-size', {
    text: 'the disk space available to the database, such as 100GiB',
    applies: hasNodes,
  }),
  ...setting('objects', {
    text: 'the external bucket that stores object content: s3://BUCKET/PREFIX',
    applies: hasNodes,
  }),
  ...bucketQuestions('objects'),
  ...setting('tls-cert', {
    text: 'the TLS certificate (PEM); a single server can issue its own instead',
    applies: hasNodes,
  }),
  ...setting('tls-key', { applies: (answers) => 'tls-cert' in answers }),
  ...setting('data', { text: 'the data folder', fallback: (answers) => places(answers).data }),
  ...setting('seal', {
    text: 'the seal file, which protects the root key; put it on a different disk from the data',
    applies: hasSeal,
    parse(answer, folder) {
      const seal = path(answer, folder);
      if (statSync(seal, { throwIfNoEntry: false })?.isDirectory())
        throw new NotAllowed(`name a file, such as ${join(seal, 'seal')}`);
      return seal;
    },
    fallback: (answers) => places(answers).seal,
  }),
  {
    key: 'seal-needs',
    takes: '<what>',
    text:
      'what is needed to unseal the server after each reboot: nothing (anyone who steals the machine can then read ' +
      'all data), people (two of three share holders), or machine (another machine)',
    parse: oneOf(SEAL_NEEDS),
    applies: hasSeal,
    fallback: () => 'nothing',
  },
  ...setting('seal-command', {
    text: 'a shell command that fetches the unseal key from that machine; see docs/deployment/seal-and-auto-unseal.md',
    applies: (answers) => answers['seal-needs'] === 'machine' && !('seal-pkcs11' in answers),
  }),
  ...setting('backup', {
    text: 'the backup repository: a folder on a third disk, or s3://BUCKET/PREFIX',
    fallback: (answers) => places(answers).backup,
  }),
  ...bucketQuestions('backup'),
  ...setting('recovery-folder', {
    text: 'a folder on a removable disk, for a copy of the seal and the root access key',
    fallback: (answers) => places(answers).recovery,
  }),
  ...setting('allow-single-disk', { applies: never }),
  {
    key: 'root',
    takes: '<names>',
    text: 'the people with root access to this machine, separated by commas',
    parse: (answer) => joinList(listOf(answer)),
    check: (root) => tryDeclaring({ root }),
    fallback: () => process.env.SUDO_USER ?? processUser(),
  },
  {
    key: 'jurisdiction',
    ...jurisdictions,
    text: `your jurisdictions, such as DE or DE,US: ${YOUR_COUNTRIES}`,
  },
  {
    key: 'provider',
    takes: '<name>',
    text: hostingQuestion('this machine'),
    parse: String,
  },
  {
    key: 'provider-jurisdiction',
    ...jurisdictions,
    text: `the hosting provider’s jurisdictions, such as LU,US,DE; list all three: ${COMPANY_COUNTRIES}`,
    applies: ({ provider = OWN_PREMISES }) => provider !== OWN_PREMISES,
  },
  {
    key: 'self-hosted',
    isForProviders: true,
    ...yesOrNo,
    text: 'whether the server is for your own data, rather than for customers',
    fallback: (answers) => defaultSelfHosted(allowsOrders(answers)),
  },
  {
    key: 'account',
    takes: '<number>',
    text: 'the 12-digit ID of your company’s account, such as its AWS account ID',
    parse(answer) {
      if (parseAccountId(answer) === undefined || answer === OPERATOR_ACCOUNT)
        throw new NotAllowed(`give twelve digits, other than ${OPERATOR_ACCOUNT}`);
      return answer;
    },
    fallback: none,
  },
  ...signInQuestions,
  // heartbeat.ts prompts for the URL itself.
  ...setting('heartbeat-url-file', { applies: never }),
  ...setting('hsm-allow-list', { fallback: none, isForProviders: true }),
  {
    key: 'custodians',
    isForProviders: true,
    ...keyFiles(3),
    text: 'the public SSH keys of custodians, who must approve the operator’s access, such as ana.pub,ben.pub,cho.pub',
  },
  {
    key: 'approvals',
    isForProviders: true,
    ...count(1, 22),
    text: 'how many custodians must approve a request, in addition to the requester',
    check(approvals, { custodians }) {
      const most = listOf(custodians).length - 2;
      if (Number(approvals) > most)
        throw new Error(`Give at most ${most}, so that a lost key can be replaced.`);
    },
    applies: hasCustodians,
  },
  {
    key: 'legal-orders',
    isForProviders: true,
    ...yesOrNo,
    text: 'whether custodians may disclose content under a legal order',
    applies: hasCustodians,
  },
  {
    key: 'counsel',
    isForProviders: true,
    ...keyFiles(2),
    text: 'the public SSH keys of lawyers, one of whom must also approve an order',
    applies: allowsOrders,
  },
  {
    key: 'notice-delay-days',
    isForProviders: true,
    ...count(0, 3650),
    text: 'the maximum number of days by which a tenant’s notice of an order may be delayed',
    applies: allowsOrders,
  },
];

/** The remaining settings, which can be given but are never prompted for. */
export const unaskedSettings: readonly Question[] = passedSettings
  .filter(({ key }) => questions.every((question) => question.key !== key))
  .map((row) => ({ ...questionFor(row), applies: never }));
