/**
 * Puts a custody proof into words, for `custody ask --why` and for the pictures of access paths. A proof is
 * the tree of rules and facts (statements about the system) by which an actor (a person, company or group)
 * gets to the data: see custody-rules/explain.ts.
 */

import type { Step as PathStep } from '@lockholm/base/aws/shapes/lockholm';
import { statementName } from '@lockholm/base/aws/statement-name';
import { withoutOpening } from '@lockholm/custody-rules/clause';
import type { Step } from '@lockholm/custody-rules/explain';
import { basisText, CLEAR, type Fact, factText } from '@lockholm/custody-rules/facts';
import {
  ANY_ACCOUNT,
  ANYBODY,
  credentialName,
  hsmBackupName,
  hsmName,
  hsmStoreName,
  isApprovable,
  issuerOfParty,
  KEPT_RECOVERY_FOLDER,
  OWN_CLUSTER,
  OWN_MACHINE,
  THIS,
  TLS_PROXY,
} from '@lockholm/custody-rules/names';
import { capitalize, partyText } from '@lockholm/custody-rules/party-names';
import { isAssumedSeal } from '@lockholm/custody-rules/server-vocabulary';
import type { AccessPath, AccessStep, Permit } from '../../evaluate/results.ts';

/**
 * Returns the steps in the order in which an actor would take them, each once. `calls` has the API calls and
 * permissions behind each use of the API.
 */
export function pathSteps(proof: Step, calls: readonly AccessPath[] = []): readonly PathStep[] {
  const steps = new Map<string, PathStep>();
  const visit = ({ conclusion, rule, facts, because }: Step): void => {
    const accepts = facts.find((fact) => fact.fact === 'accepts');
    const path = calls.find(({ origin }) => credentialName(origin) === accepts?.credential);
    if (path?.origin !== ANYBODY) because.forEach(visit);
    for (const call of path?.steps ?? []) steps.set(call.to, callStep(call, rule));
    if (path?.steps.length) return;
    const atom = withoutOpening(conclusion);
    if (facts.length === 0 || steps.has(atom)) return;
    steps.set(atom, { Gain: gainText(atom), Rule: rule, Because: reasonsOf(facts) });
  };
  visit(proof);
  return [...steps.values()];
}

export const reasonsOf = (facts: readonly Fact[]): PathStep['Because'] =>
  facts.map((fact) => ({
    Text: `${capitalize(proxyDescription(fact) ?? issuerDescription(fact) ?? factDescription(fact))}.`,
    Basis: basisText(fact.basis),
  }));

export const callStep = (call: AccessStep, Rule: number): PathStep => ({
  Gain: `${call.action === '' ? 'use these credentials' : `call ${call.action}`}${call.conditions.length > 0 ? ', under a condition' : ''}`,
  Rule,
  Because: [{ Text: stepSentence(call), Basis: 'recorded in the store' }],
});

/** Formats steps as a numbered list. */
export const stepLines = (steps: readonly PathStep[]): readonly string[] =>
  steps.flatMap(({ Gain, Rule, Because }, index) => [
    `${index + 1}. They can ${Gain}.${Rule === 0 ? '' : ` [rule ${Rule}]`}`,
    ...Because.map(({ Text, Basis }) => `   ${Text} (${Basis})`),
  ]);

/** The verb for each kind of conclusion, such as `has` in `has(seal)`. */
const verbs = new Map([
  ['inside', 'read the memory of'],
  ['reach', 'connect to'],
  ['reads', 'read'],
  ['has', 'get'],
  ['use', 'decrypt with'],
  ['pass', 'see the plaintext of'],
  ['next', 'replace the program of'],
]);

/** Describes what a conclusion lets the actor do, such as "get the seal" for `has(seal)`. */
export function gainText(atom: string): string {
  if (atom.startsWith('at(')) return `control ${machineText(atom.slice('at('.length, -1))}`;
  const open = atom.indexOf('(');
  const verb = verbs.get(atom.slice(0, open));
  return verb === undefined ? 'read the data' : `${verb} ${thingText(atom.slice(open + 1, -1))}`;
}

/**
 * The words for each thing, keyed by its name up to the colon: see docs/internals/custody-model.md, "Names in
 * declarations".
 */
const things = new Map([
  ['api-process', 'the server’s API process'],
  ['engine', 'the server’s process that holds the keys'],
  ['volume-host', 'the volume host'],
  ['volume-key', 'the volume’s data key'],
  ['volumes', 'the volumes on'],
  ['unencrypted-content', 'the unencrypted content'],
  ['object-bucket', 'the bucket with the objects'],
  ['data-folder', 'the data folder'],
  ['recovery-folder', 'the recovery folder'],
  ['seal-file', 'the seal’s file'],
  ['seal', 'the seal'],
  ['key-host', 'the files of the key host'],
  ['key-host-key', 'the key host’s pre-shared key'],
  ['before-key-host', 'what the server may have kept from when it had the seal'],
  ['settings-file', 'the file with the server’s'],
  ['secrets-folder', 'the saved secrets of'],
  ['secrets-copy', 'a possible copy of the secrets of'],
  ['command', 'the lockholm command'],
  ['domain-key', 'domain key'],
  ['session-key', 'the key that signs sessions'],
  ['object-key', 'the object’s own key'],
  ['credential', 'the credentials of'],
  ['s3-root', 'the default S3 key of account'],
  ['backup', 'backup'],
  ['hsm', 'HSM'],
  ['hsm-backup', 'HSM backup'],
  ['hsm-keys', 'the keys of'],
  ['storage-key', 'the storage key of'],
  ['unlock', 'the unlock code of'],
  ['recovery-key', 'the recovery key and the unlock code of'],
  ['recovery-key-file', 'the file of the recovery key on'],
  ['hsm-administrator', 'the administrator’s password of'],
  ['hsm-approval', 'the approvals for an export from'],
  ['crypto-user', 'a user’s password of'],
  ['kmsuser', 'the password of key store'],
  ['device', 'the device'],
  ['device-pin', 'the PIN of the device'],
]);

const wholeNames = new Map([
  [KEPT_RECOVERY_FOLDER, 'the recovery folder'],
  [TLS_PROXY, 'the proxy that terminates TLS'],
  ['settings-file:key-host-key', 'the file with the key host’s pre-shared key'],
  [credentialName(ANY_ACCOUNT), 'the credentials of any account'],
  [hsmName(OWN_CLUSTER), 'your HSM'],
  [hsmStoreName(hsmName(OWN_CLUSTER)), 'the files of your HSM'],
  [hsmBackupName(OWN_CLUSTER), 'a backup of your HSMs'],
]);

/**
 * Returns the words for a process, place or secret. Keys are not named, because equivalent keys share one
 * diagram.
 */
export function thingText(name: string): string {
  if (/^(?:[0-9a-f]{64}$|hsm-key:|customer-keys:)/.test(name)) return 'the key material';
  if (/^(?:arn:aws:kms:|sse-)/.test(name)) return 'the key';
  const [kind = '', ...id] = name.split(':');
  const words = things.has(kind) ? `${things.get(kind)} ${id.join(':')}`.trim() : name;
  return wholeNames.get(name) ?? words;
}

/** Returns the words for a machine. A bare host name, such as `vm`, would not read as a name. */
export function machineText(host = '-'): string {
  if (host === THIS) return 'this server’s machine';
  if (host === OWN_MACHINE) return host;
  return host === '-' ? 'a machine' : `the machine “${host}”`;
}

/** Describes the facts that model a TLS proxy as a process of the server, although it runs elsewhere. */
function proxyDescription(fact: Fact): string | undefined {
  if (!('user' in fact) || fact.user !== TLS_PROXY) return undefined;
  const start = 'party' in fact ? `${partyText(fact.party)} runs` : 'requests reach the server through';
  return `${start} ${thingText(TLS_PROXY)}`;
}

/** Describes the fact that an OIDC issuer holds its own credentials. */
const issuerDescription = (fact: Fact): string | undefined =>
  fact.fact === 'holder' && issuerOfParty(fact.party) && fact.secret === credentialName(fact.party)
    ? `${partyText(fact.party)} can sign its own tokens`
    : undefined;

const states = { run: 'runs', locked: 'is locked', stop: 'is stopped' } as const;

function factDescription(fact: Fact): string {
  const who = 'party' in fact ? (fact.party === 'tenant' ? 'the tenant' : partyText(fact.party)) : '';
  const process = 'process' in fact ? thingText(fact.process) : '';
  switch (fact.fact) {
    case 'party':
      return `${who} takes part`;
    case 'root':
      return `${who} has root access to ${machineText(fact.host)}`;
    case 'provider':
      return `${who} hosts ${machineText(fact.host)}`;
    case 'account':
      return `${who} can act as the user ${fact.user}`;
    case 'net':
      return `${who} can reach ${process} over the network`;
    case 'reachable':
      return `everybody can reach ${process}`;
    case 'holder':
      // Avoid the display name of the placeholder `seal-holder`, because that name already says that it keeps
      // the seal.
      return `${fact.party === 'seal-holder' ? 'one of the operator’s people' : who} has ${thingText(fact.secret)}`;
    case 'share':
      return isApprovable(fact.secret)
        ? `${who} may sign a request`
        : `${who} has a share of ${thingText(fact.secret)}`;
    case 'quorum':
      return `${fact.k} ${isApprovable(fact.secret) ? 'signatures' : 'shares'} yield ${thingText(fact.secret)}`;
    case 'sole':
      return `${who} has the only outside copy`;
    case 'proc':
      return `${process} ${states[fact.state]} on ${machineText(fact.host)} as the user ${fact.user}`;
    case 'unlocks':
      return `${thingText(fact.secret)} unlocks ${process}`;
    case 'mem':
      return `${process} has ${thingText(fact.secret)} in memory`;
    case 'live':
      return `${process} has ${thingText(fact.key)} ready for use`;
    case 'passes':
      return `plaintext passes through ${process}`;
    case 'accepts':
      return `${process} ${fact.for === 'use' ? 'uses' : 'exports'} ${thingText(fact.key)} for a caller with ${thingText(fact.credential)}`;
    case 'chooses':
      return `${who} chooses the program of ${process}${fact.mode === 'auto' ? '' : ', with the tenant’s consent'}`;
    case 'place':
      return `${machineText(fact.host)} holds ${thingText(fact.place)}`;
    case 'reader':
      return `${who} can read ${thingText(fact.place)}`;
    case 'opens':
      return `${thingText(fact.secret)} can read ${thingText(fact.place)}`;
    case 'stored':
      return `there ${isAssumedSeal(fact) ? 'may be' : 'is'} a copy in ${thingText(fact.place)}, ${fact.under === CLEAR ? 'unencrypted' : `encrypted under ${thingText(fact.under)}`}`;
    case 'material':
    case 'object':
      return `the data is encrypted under ${thingText(fact.material)}`;
    case 'came':
      return `${thingText(fact.material)} came from ${fact.from}`;
    case 'disclosed':
      return `${who} has received content under order ${fact.order}`;
    case 'ever':
      return `${who} could once have copied ${thingText(fact.material)}`;
    default:
      return `the facts include ${factText(fact)}`;
  }
}

/** Describes a step in one sentence. */
function stepSentence({ from, to, action, effect, permits, conditions }: AccessStep): string {
  const gain = { reads: 'read', becomes: 'act as', resource: 'give itself access to', account: 'take over' };
  const by = permits.map(permitText).join(' and ');
  const parts = [`${from} can ${gain[effect]} ${to}${action && ` with ${action}`}`, by && `through ${by}`];
  return `${[...parts, ...conditions].filter((part) => part !== '').join(', ')}.`;
}

const permitText = ({ kind, id, position, policy }: Permit): string =>
  kind === 'sharing'
    ? `its sharing with account ${id}`
    : position === undefined
      ? `${kind} ${id}`
      : `${statementName({ id, position })} of the ${policy ? `policy ${policy}` : kind}`;
