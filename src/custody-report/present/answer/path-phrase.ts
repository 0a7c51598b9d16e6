/**
 * Summarizes a custody proof in one phrase that follows "can", such as "copy the key from this server's
 * memory". A proof is the tree of rule applications by which a person or company gets to the data. Every word
 * comes from a step of the proof, so the phrase cannot describe access that the facts (the rules' input) do
 * not support. In a proof's step, `because` lists the premises.
 */

import { statementName } from '@lockholm/base/aws/statement-name';
import { ruleNumbers as rules } from '@lockholm/custody-rules/clause';
import type { EvaluatedFacts } from '@lockholm/custody-rules/evaluate-facts';
import type { Step } from '@lockholm/custody-rules/explain';
import { type FactName, type FactOf, factsOfKind, TENANT } from '@lockholm/custody-rules/facts';
import {
  BEFORE_KEY_HOST,
  credentialName,
  DEVICE_ROLE,
  issuerOfParty,
  KEY_HOST,
  KEY_HOST_KEY,
  RECOVERY_FOLDER,
  SEAL,
  SEAL_FILE,
  SECRETS_COPY,
  SECRETS_FOLDER,
  TLS_PROXY,
  UNENCRYPTED,
} from '@lockholm/custody-rules/names';
import { DISK_ATTACKER, deviceWith } from '@lockholm/custody-rules/server-vocabulary';
import type { AccessPath, AccessStep } from '../../evaluate/results.ts';

/** Returns the first fact of this kind that the step relies on. */
export const factOf = <Name extends FactName>(step: Step, name: Name): FactOf<Name> | undefined =>
  factsOfKind(step.facts, name)[0];

export const allSteps = (step: Step): readonly Step[] => [step, ...step.because.flatMap(allSteps)];

/** Returns the last step of a proof that does more than restate the question. */
export function decidingStep(step: Step): Step {
  const [premise] = step.because;
  return premise && (step.rule === 0 || step.rule === rules.materialAllowsUse) ? decidingStep(premise) : step;
}

/** Returns the step that yields the first secret in a chain of wrapped keys. */
function firstSecret(step: Step): Step {
  const wrapping = step.rule === rules.lockedCopyRevealsSecret ? step.because[1] : undefined;
  return wrapping ? firstSecret(wrapping) : step;
}

/** Returns the access path through policies, if the step is an API call with the caller's own credentials. */
export function ownCall(step: Step, calls: readonly AccessPath[]): AccessPath | undefined {
  const holder = step.because[0] && factOf(step.because[0], 'holder');
  return step.rule === rules.credentialAllowsUse
    ? calls.find(({ origin, party }) => credentialName(origin) === holder?.secret && party === holder.party)
    : undefined;
}

/** Returns the party and the hardware HSM, if the proof takes the key from a backup of that HSM. */
export function deviceBackupIn({ world }: EvaluatedFacts, proof: Step) {
  const holder = factOf(decidingStep(proof), 'holder');
  const device = holder && deviceWith(world.each('stored'), holder.secret);
  return holder && device !== undefined ? { holder: holder.party, device } : undefined;
}

/**
 * Returns what a proof lets the actor do, such as `use the key through this server`. `used` replaces `the
 * key` after `use`, for a sentence that has already named the key.
 */
export function pathPhrase(
  evaluation: EvaluatedFacts,
  proof: Step,
  calls: readonly AccessPath[],
  used = 'the key',
): string {
  const step = decidingStep(proof);
  const call = ownCall(step, calls);
  if (call !== undefined) return callPhrase(call);
  const backup = deviceBackupIn(evaluation, proof);
  if (backup !== undefined) return `take the key from a backup of ${placeText(backup.device)}`;
  const [{ process = '' } = {}] = step.facts.filter((fact) => 'process' in fact);
  const where = locate(evaluation, process, step).words;
  const { place = '', secret } = factOf(step, 'stored') ?? {};
  const [credential, wrapping] = step.because.map(firstSecret);
  switch (step.rule) {
    case rules.memoryRevealsSecret:
      return `copy the key from ${memoryText(evaluation, process, step)}`;
    case rules.clearCopyRevealsSecret:
      return `${secret === UNENCRYPTED ? 'read it unencrypted in' : 'take the key from'} ${placeText(place)}`;
    case rules.lockedCopyRevealsSecret:
      return `take the key from ${placeText(place)}, and decrypt it with ${secretText(evaluation, wrapping, place)}`;
    case rules.wrappingRevealsMaterial:
      return `export the key through ${where}, with ${secretText(evaluation, credential)}${restartText(evaluation, step)}`;
    case rules.credentialAllowsUse:
      return usePhrase(evaluation, step, used);
    case rules.processAllowsUse:
      return `use ${used} inside ${where}`;
    case rules.processSeesPlaintext:
      return `see the data pass through ${where}`;
    case rules.controlsNextStart:
      return `change the software of ${where}, and ${factOf(step, 'mem') ? 'take the key' : 'read the data'} at the next start`;
    case rules.orderDisclosedContent:
      return `read the content that was disclosed under order ${factOf(step, 'disclosed')?.order}`;
    default:
      return 'use a copy of the key that is outside this server';
  }
}

/**
 * Describes the use of a key with a credential. The credential is named only if it was found in a file,
 * because the user can then block this access by moving the file.
 */
function usePhrase(evaluation: EvaluatedFacts, step: Step, used: string): string {
  const [credential] = step.because.map(firstSecret);
  const how =
    credential && factOf(credential, 'stored') ? `, with ${secretText(evaluation, credential)}` : '';
  return `use ${used} through ${entryPoint(evaluation, step).words}${how}${restartText(evaluation, step)}`;
}

/**
 * Returns the condition for calling the server with a credential from its own disks. The machine was switched
 * off when it was taken, so the call succeeds only after someone has started or restored the server.
 */
function restartText(evaluation: EvaluatedFacts, step: Step): string {
  const isTaken = allSteps(step)
    .flatMap(({ members }) => members)
    .some((party) => evaluation.parties.kind(party) === DISK_ATTACKER);
  return isTaken && entryPoint(evaluation, step).isOnServer
    ? ', once the server or its replacement is running'
    : '';
}

/** Locates the process through which a step uses a credential. */
function entryPoint(evaluation: EvaluatedFacts, step: Step): Location {
  const [{ process = '' } = {}] = step.facts.filter((fact) => 'process' in fact);
  const [credential] = step.because.map(firstSecret);
  const entered = credential && factOf(credential, 'mem');
  return locate(evaluation, entered?.process ?? process, step);
}

/**
 * Whether the proof uses the key through the server's machine, with a credential that is not taken from a
 * file.
 */
export function isUseThroughServer(
  evaluation: EvaluatedFacts,
  proof: Step,
  calls: readonly AccessPath[],
): boolean {
  const step = decidingStep(proof);
  if (step.rule !== rules.credentialAllowsUse || ownCall(step, calls) !== undefined) return false;
  const [credential] = step.because.map(firstSecret);
  return !(credential && factOf(credential, 'stored')) && entryPoint(evaluation, step).isOnServer;
}

/**
 * Describes access through the API. It names the last principal that the caller acts as, or else the
 * permission that the caller uses, and the first condition. `--why` shows all steps.
 */
function callPhrase({ steps }: AccessPath): string {
  const first = steps[0];
  const last = steps.at(-1);
  if (first === undefined || last === undefined) return 'read it, because the server runs with --dev';
  const role = steps.findLast(({ effect }) => effect === 'becomes' || effect === 'account');
  // An identity provider writes the claims of its tokens, so conditions on them do not restrict it.
  const isSignIn = issuerOfParty(first.from) !== undefined && first.action !== '';
  const read = last.effect === 'resource' ? `give itself access with ${last.action}` : 'read it';
  const phrase =
    role && role !== last
      ? `${isSignIn ? 'sign in' : 'act'} as ${principalText(role.to)}, and ${read}`
      : `${read}${permitText(last)}`;
  const [condition, ...others] = new Set(steps.slice(isSignIn ? 1 : 0).flatMap((step) => step.conditions));
  if (condition === undefined) return phrase;
  return `${phrase}, ${condition}${others.length > 0 ? ', among other conditions' : ''}`;
}

/** Names the permission of a step. An identity policy says more than the statement that delegates to it. */
function permitText({ permits }: AccessStep): string {
  const permit = permits.find(({ policy }) => policy !== undefined) ?? permits[0];
  if (permit === undefined) return '';
  if (permit.policy !== undefined) return ` through the policy ${permit.policy.replace(/^arn:.*\//, '')}`;
  if (permit.kind === 'sharing') return ' through the shared snapshot';
  if (permit.position === undefined) return ` through its ${permit.kind}`;
  return ` through ${permit.id.includes(' ') ? 'a statement' : statementName(permit)} of the ${permit.kind}`;
}

/** Names a principal in words, such as `role/reader in account 111122223333`. */
function principalText(arn: string): string {
  const [, account, name] = /^arn:[^:]+:iam::(\d+):(.+)$/.exec(arn) ?? [];
  if (name === undefined) return arn;
  return name === 'root' ? `an administrator of account ${account}` : `${name} in account ${account}`;
}

/** Whether only the tenant is root on the host or provides it. */
const isYours = ({ world, parties }: EvaluatedFacts, host: string | undefined): boolean =>
  [...world.each('root'), ...world.each('provider')]
    .filter((fact) => fact.host === host && !parties.isSupposed(fact.party))
    .every(({ party }) => parties.owner(party) === TENANT);

/** Where a process runs. */
interface Location {
  readonly words: string;
  /** Whether the words name the server's machine, or the HSMs on it. */
  readonly isOnServer: boolean;
  readonly isHsm: boolean;
}

/**
 * Describes where a process runs. If the report cannot confirm that a key host is a separate machine, the
 * facts put the KMS engines on both machines. The machine in the proof is then preferred.
 */
function locate(evaluation: EvaluatedFacts, process: string, step: Step): Location {
  const all = evaluation.world.each('proc');
  const inProof = allSteps(step).flatMap(({ facts }) => factsOfKind(facts, 'proc'));
  const { role, host } = [...inProof, ...all].find((each) => each.process === process) ?? {};
  const elsewhere = (words: string): Location => ({ words, isOnServer: false, isHsm: false });
  if (role === 'network') return elsewhere('the network, where calls are not encrypted');
  if (role === TLS_PROXY) return elsewhere('the proxy that terminates TLS');
  if (role === KEY_HOST) return elsewhere('the key host');
  if (role === DEVICE_ROLE) return elsewhere(placeText(process));
  const [server, other] = isYours(evaluation, host)
    ? ['your server', 'your own machine']
    : ['this server', host];
  const isOnServer =
    other === undefined || all.some((each) => each.role === 'api-process' && each.host === host);
  const machine = isOnServer ? server : other;
  const isHsm = role === 'hsm';
  return { words: isHsm ? `the HSMs on ${machine}` : machine, isOnServer, isHsm };
}

function memoryText(evaluation: EvaluatedFacts, process: string, step: Step): string {
  const { words, isOnServer, isHsm } = locate(evaluation, process, step);
  return isOnServer && !isHsm ? `${words}’s memory` : `the memory of ${words}`;
}

/** Whether HSMs on your own machine are the only processes that have the key. */
export function isInYourHsms(evaluation: EvaluatedFacts): boolean {
  const { world, materials } = evaluation;
  const holders = world
    .each('mem')
    .flatMap(({ process, secret }) => (materials.includes(secret) ? process : []));
  const processes = world.each('proc').filter(({ process }) => holders.includes(process));
  return (
    processes.length > 0 && processes.every(({ role, host }) => role === 'hsm' && isYours(evaluation, host))
  );
}

/**
 * The words for each secret, keyed by its name up to the colon: see docs/internals/custody-model.md,
 * "Names in declarations".
 */
const secrets = new Map([
  ['seal', 'the seal'],
  ['domain-key', 'the domain key'],
  ['session-key', 'the key that signs sessions'],
  ['credential', 'an access key'],
  ['command', 'the lockholm command'],
  ['unlock', 'the unlock code'],
  ['storage-key', 'the storage key'],
  ['hsm-administrator', 'an HSM password'],
  ['hsm-approval', 'the approvals of a quorum'],
  ['crypto-user', 'an HSM password'],
  ['kmsuser', 'the key store’s password'],
  ['device-pin', 'the hardware HSM’s PIN'],
  ['volume-host-key', 'the volume host’s key'],
  [KEY_HOST_KEY, 'the pre-shared key'],
]);

/**
 * Names the secret that a step yields, and its source. `near` is a place that the phrase has already named.
 */
function secretText(evaluation: EvaluatedFacts, step: Step | undefined, near?: string): string {
  const [{ secret = '' } = {}] = step?.facts.filter((fact) => 'secret' in fact) ?? [];
  const name = secrets.get(secret.split(':')[0] ?? '') ?? 'a secret';
  const [stored, mem] = step ? [factOf(step, 'stored'), factOf(step, 'mem')] : [];
  if (stored?.place === SEAL_FILE && secret === SEAL) return 'the seal file';
  if (stored)
    return stored.place === near
      ? `${name}, which is stored in the same place`
      : `${name} from ${placeText(stored.place)}`;
  return step && mem ? `${name} from ${memoryText(evaluation, mem.process, step)}` : name;
}

const places: readonly (readonly [prefix: string, words: string])[] = [
  ['data-folder', 'the data folder'],
  [RECOVERY_FOLDER, 'the recovery folder'],
  ['database', 'the database'],
  ['seal-service', 'the machine that unseals the server'],
  ['seal', 'the seal’s file'],
  [BEFORE_KEY_HOST, 'what the server may have kept from when it had the seal'],
  [`${KEY_HOST}:`, 'the files of a key host'],
  ['settings-file', 'a file of the server’s settings'],
  [SECRETS_FOLDER, 'the saved secrets of the HSMs'],
  [SECRETS_COPY, 'a copy of the HSMs’ secrets'],
  ['recovery-key-file:', 'the file of the recovery key'],
  ['hsm-backup:', 'a backup of the HSMs'],
  ['hsm:', 'the files of the HSMs'],
  ['backup', 'a backup'],
  ['volumes:', 'the files of the volumes'],
];

export const placeText = (place: string): string =>
  places.find(([prefix]) => place.startsWith(prefix))?.[1] ?? place.replace(/^device:/, 'the device ');
