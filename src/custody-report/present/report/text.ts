/**
 * Wording that the HTML and terminal forms of the custody report share. A "subject" is a key, bucket, volume
 * or cluster in the report, and its "arrangement" is its encryption option.
 */

import { counted } from '@lockholm/base/text/counted';
import { COMPANY_COUNTRIES, YOUR_COUNTRIES } from '@lockholm/custody-rules/jurisdictions';
import { namesOf, partyText } from '@lockholm/custody-rules/party-names';
import type { SubjectKind } from '@lockholm/custody-rules/server-vocabulary';
import {
  type ArrangementName,
  exposedText,
  type LineageReport,
  type Report,
  type SubjectReport,
} from '../../evaluate/results.ts';
import { declarationText } from '../words/declarations.ts';
import { thingText } from '../words/proof-steps.ts';
import { type DeclareOption, missingOptions, topicText } from './assumptions.ts';

const SHORT_ID_LENGTH = 8;

/** The displayed names of the encryption options, where they differ from the values in the JSON report. */
const arrangementLabels: Readonly<Partial<Record<ArrangementName, string>>> = {
  'default key': 'default encryption',
  'HSM key exported to KMS': 'key exported from CloudHSM to KMS',
  'HSM cluster used directly': 'keys in HSMs',
  'key sent by clients': 'customer-provided key (SSE-C)',
};

/** Returns a subject's first alias, else its abbreviated key id, else its full name. */
export function shortName({ aliases: [alias], name }: Pick<SubjectReport, 'aliases' | 'name'>): string {
  if (alias !== undefined) return alias;
  const id = name.startsWith('arn:aws:kms:') ? name.slice(name.lastIndexOf('/') + 1) : undefined;
  return id === undefined ? name : `key ${id.slice(0, SHORT_ID_LENGTH)}…`;
}

/** Returns an encryption option's display name. Its value in JSON is part of the report's format. */
const arrangementLabel = (name: ArrangementName): string => arrangementLabels[name] ?? name;

/** Names the subject's arrangement, or counts them if it has several. */
export const arrangementText = ({ arrangements }: Pick<SubjectReport, 'arrangements'>): string =>
  arrangements.length === 1
    ? arrangements.map(arrangementLabel).join()
    : `${arrangements.length} kinds of key`;

const kindText: Readonly<Record<SubjectKind, string>> = {
  key: 'key',
  bucket: 'bucket',
  object: 'object',
  volume: 'volume',
  snapshot: 'snapshot',
  resource: 'resource',
  's3-root': 'default S3 key of the account',
  'hsm-cluster': 'HSM cluster',
  'hsm-key': 'key of an HSM cluster',
};

/** A description of the subject, in addition to its name. */
export const aboutText = (subject: SubjectReport): readonly string[] => [
  ...(subject.kind === 'key' || subject.kind === 'hsm-cluster' ? [] : [kindText[subject.kind]]),
  arrangementText(subject),
  ...(subject.unusable === undefined ? stateText(subject) : [`unusable: ${subject.unusable}`]),
];

const stateText = ({ state }: SubjectReport): readonly string[] =>
  state === undefined
    ? []
    : [
        state
          .replaceAll(/([a-z])([A-Z])/g, '$1 $2')
          .toLowerCase()
          .replaceAll('hsm', 'HSM'),
      ];

/** Describes which HSMs imported material came from, according to the HSMs' records of their exports. */
export const origins = ({ events }: LineageReport): readonly string[] =>
  events.flatMap(({ time, from, wrappedHash }) =>
    from === undefined
      ? []
      : [
          `imported ${time} from HSM ${from.hsmId} of ${from.clusterId}, by its receipt for wrapped bytes of SHA-256 ${wrappedHash}`,
        ],
  );

/** Describes how many data keys and plaintexts a principal received. */
export const received = ({
  principal,
  dataKeys,
  plaintexts,
}: {
  readonly principal: string;
  readonly dataKeys: number;
  readonly plaintexts: number;
}): string =>
  `${principal}: ${counted(dataKeys, 'plaintext data key', 'plaintext data keys')}, ${counted(plaintexts, 'plaintext', 'plaintexts')}`;

/**
 * Returns lines that list who could once have copied a material, and when. Parties with the same period share
 * a line.
 */
export function exposureLines({ exposed }: Pick<SubjectReport, 'exposed'>, id: string): readonly string[] {
  const spans = exposed.filter(({ material }) => material === id);
  const together = Map.groupBy(spans, (span) => exposedText([span], true));
  return [...together].map(
    ([when, those]) => `${those.map(({ party }) => partyText(party)).join(', ')} ${when}`,
  );
}

/**
 * Returns a material's display name. Only the IDs of KMS materials are shown, because other IDs are internal
 * to the report.
 */
export const materialText = (id: string): string =>
  /^[0-9a-f]{64}$/.test(id) ? `key material ${id}` : thingText(id);

/**
 * Returns the hint on how to replace more assumptions with declarations. It names options, because `custody
 * declare` without options would only repeat its basic prompts.
 */
const howToDeclare = (options: readonly DeclareOption[]): readonly string[] =>
  options.length > 0
    ? [
        ['To declare more: lockholm custody declare', ...options].join(' '),
        options.map((option) => optionMeanings[option]).join(' '),
      ]
    : [];

const howTenantDeclares = (options: readonly DeclareOption[]): string =>
  options.includes('--jurisdiction owner=COUNTRY')
    ? `Declare your own jurisdiction with lockholm custody declare --profile NAME --jurisdiction COUNTRY, and ask the operator for the rest. For COUNTRY, list ${YOUR_COUNTRIES}.`
    : 'Ask the operator to declare these facts.';

const optionMeanings: Readonly<Record<DeclareOption, string>> = {
  '--jurisdiction COUNTRY':
    'For COUNTRY, list the operator’s country, its parent company’s, and the location of its own machines, such as DE,US.',
  '--provider NAME': 'NAME is the hosting provider.',
  '--jurisdiction owner=COUNTRY': 'For the owner of the data, list its own jurisdictions, such as owner=FR.',
};

/** Summarises the assumptions in one sentence, followed by the command that replaces them. */
export const assumedText = (
  { unknown, declared }: Pick<Report, 'unknown' | 'declared'>,
  isForTenant = false,
): readonly string[] =>
  unknown.length === 0
    ? []
    : [
        `The report makes assumptions about: ${namesOf(unknown.map(({ about }) => topicText(about)))}.`,
        ...(isForTenant
          ? [howTenantDeclares(missingOptions(unknown))]
          : declared.length === 0
            ? ['To declare the facts: lockholm custody declare']
            : howToDeclare(missingOptions(unknown).slice(0, 2))),
      ];

/** Returns the line above a report that simulates a stopped server. */
export const simulation = ({ host, stopped }: Pick<Report, 'host' | 'stopped'>): readonly string[] =>
  stopped
    ? [
        `As if the server and the HSMs on ${host} were stopped, and nothing of them left in memory. For the answers while they run, omit --stopped.`,
      ]
    : [];

export const UNDECLARED = 'To get a more exact answer, declare';
export const HOW_TO_DECLARE = `The operator runs these commands, with real names in place of NAME and COUNTRY. For a company, list ${COMPANY_COUNTRIES}.`;

/** Describes each earlier set of declarations, with the period in which it applied. */
export const formerDeclarationLines = ({
  declaredBefore,
}: Pick<Report, 'declaredBefore'>): readonly string[] =>
  declaredBefore.map(
    ({ from, to, facts }) => `${from} to ${to}: ${facts.map(declarationText).join('; ') || 'nothing'}`,
  );

/** The words that begin every assumption. */
export const ASSUMES = 'This assumes that';

/** A paragraph about a subject. It is marked as an assumption if the subject's answers depend on it. */
export type Note = string | { readonly assumption: string };

export const assumption = (text: string): Note => ({ assumption: text });
