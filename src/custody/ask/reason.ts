/** Explains an answer in one short sentence. */

import type { Actor } from '../actors.ts';
import {
  isApprovable,
  OBJECT_KEY,
  OWN_MACHINE,
  SECRETS_COPY,
  SECRETS_FOLDER,
  UNENCRYPTED,
  XKS_PROVIDER,
} from '../collect/names.ts';
import { explain, type Path, type Step } from '../explain.ts';
import type { FactOf } from '../facts.ts';
import { keptSecrets } from '../former-parties.ts';
import type { Judged } from '../judge.ts';
import { capitalize, partyWords } from '../report/party-names.ts';
import type { ReadAccess } from '../report/read-access.ts';
import { ruleNumbers } from '../rules/clause.ts';
import { doubtAbout } from '../rules/unknown.ts';

/** Returns why the actor can or cannot read the data, based on the most informative step of the derivation. */
export function reasonSentence(judged: Judged, actor: Actor, access: ReadAccess): string {
  const doubt = access.ability === 'not known' ? doubtAbout(judged.world, actor.parties) : undefined;
  if (doubt !== undefined)
    return `${capitalize(doubt.party === XKS_PROVIDER ? partyWords(doubt.party) : doubt.party)} ${doubt.because}.`;
  if (actor.kind === 'tenant') return 'The key is yours.';
  if (access.ability === 'no' && needsBackup(actor) && !hasBackup(judged))
    return 'No backup is on record; backups made by other means are not tracked.';
  if (access.ability === 'no')
    return 'It has nothing that would help: neither the key, nor what opens it, nor a way to have it used.';
  const kept = access.ability === 'not known' ? keptSecrets(judged, actor, access.by) : [];
  if (kept.includes(UNENCRYPTED))
    return 'It could have copied the unencrypted content while it had access to the server.';
  if (kept.includes(OBJECT_KEY))
    return 'It may have an object’s own key: the object was only rewrapped, or its earlier keys are not on record.';
  if (kept.length > 0 && !kept.some((secret) => judged.materials.includes(secret)))
    return `It could have copied secrets that still work while it had access to the server: ${[...new Set(kept)].join(', ')}.`;
  if (kept.length > 0)
    return 'It could have copied the key while it had access to the server, and the key is still in use.';
  if (access.ability === 'not known')
    return 'The key came from outside, and there is no record of who had it before.';
  const from = access.ability === 'after restart' ? 'nextStart' : 'now';
  const paths = explain(judged, actor, access.by, from);
  const path = paths.find(({ brings }) => brings !== 'nothing') ?? paths[0];
  return path === undefined ? '' : reasonOf(path, actor);
}

function reasonOf({ step }: Path, actor: Actor): string {
  const steps = [...allOf(step)];
  const byRule = (...rules: readonly number[]) => steps.find(({ rule }) => rules.includes(rule));
  if (steps.some(({ facts }) => facts.some((fact) => 'secret' in fact && fact.secret === UNENCRYPTED)))
    return 'The content is stored without encryption, in a place that it can read.';
  const choice = steps.flatMap(({ facts }) => facts).find((fact) => fact.fact === 'chooses');
  if (choice !== undefined)
    return `${actor.kind === 'authority' ? `It can order ${partyWords(choice.party)}, who` : 'It'} chooses the software that starts next, and that software has the key in memory.`;
  const control = byRule(
    ruleNumbers.rootControlsHost,
    ruleNumbers.providerControlsHost,
    ruleNumbers.accountControlsProcess,
  );
  if (
    control &&
    byRule(ruleNumbers.memoryRevealsSecret, ruleNumbers.processAllowsUse, ruleNumbers.processSeesPlaintext)
  )
    return `${entry(control, actor)}, and the key is in its memory.`;
  const hasQuorum = steps.some(({ facts }) =>
    facts.some((fact) => fact.fact === 'quorum' && isApprovable(fact.secret)),
  );
  if (hasQuorum || byRule(ruleNumbers.approvalAllowsUse))
    return 'The others approve, and the server decrypts.';
  if (byRule(ruleNumbers.wrappingRevealsMaterial, ruleNumbers.credentialAllowsUse))
    return steps.some(usesSavedSecrets)
      ? 'The secrets of the HSMs were saved on a disk that it can read, and the HSMs accept them.'
      : 'It can have an access key, and the server decrypts for whoever has one.';
  return storedReason(steps);
}

const usesSavedSecrets = ({ facts }: Step): boolean =>
  facts.some(
    (fact) =>
      fact.fact === 'stored' && [SECRETS_FOLDER, SECRETS_COPY].some((kind) => fact.place.startsWith(kind)),
  );

function* allOf(step: Step): Generator<Step> {
  yield step;
  for (const reason of step.because) yield* allOf(reason);
}

/** Describes how the actor gains access to the process that has the key. */
function entry(step: Step | undefined, { kind }: Actor): string {
  const fact = step?.facts.find((each) => each.fact === 'root' || each.fact === 'provider');
  if (fact === undefined) return 'It can act as the server’s own user';
  const { host, party } = fact as FactOf<'root'>;
  const machine = host === OWN_MACHINE ? host : `the machine ${host}`;
  if (kind === 'authority' && party === 'tenant') return `It can order you to give it access to ${machine}`;
  if (kind === 'authority') return `It can order ${partyWords(party)}, who controls ${machine}`;
  return `It ${fact.fact === 'provider' ? 'provides' : 'controls'} ${machine}`;
}

const needsBackup = ({ kind }: Actor): boolean => kind === 'thief-of-backup' || kind === 'backup-provider';
const hasBackup = ({ world }: Judged): boolean => world.each('place').some(({ kind }) => kind === 'backup');

/** Describes where a stored copy of the key is, and where the secret that decrypts it is. */
function storedReason(steps: readonly Step[]): string {
  const stored = steps.flatMap(({ facts }) =>
    facts.filter((fact): fact is FactOf<'stored'> => fact.fact === 'stored'),
  );
  const keepers = steps.flatMap(({ facts }) =>
    facts.filter((fact): fact is FactOf<'keeper'> => fact.fact === 'keeper'),
  );
  const locked = stored.find(({ under }) => under !== 'clear');
  const open = stored.find(({ under }) => under === 'clear');
  if (locked === undefined)
    return open === undefined ? 'It keeps the key.' : `The key is unencrypted in ${placeWords(open.place)}.`;
  if (open !== undefined)
    return `The key is in ${placeWords(locked.place)}, and what opens it is ${open.place === locked.place ? 'beside it' : `in ${placeWords(open.place)}`}.`;
  const keeper = keepers[0]?.party;
  return `The key is encrypted in ${placeWords(locked.place)}${keeper === undefined ? '' : `; what opens it is with ${partyWords(keeper)}`}.`;
}

const places: readonly (readonly [prefix: string, words: string])[] = [
  ['data-folder', 'the server’s data folder'],
  ['database', 'the database or its history'],
  ['seal-file', 'the file of the seal'],
  [SECRETS_FOLDER, 'the folder of the HSMs’ secrets'],
  [SECRETS_COPY, 'any copy that was made of the HSMs’ secrets'],
  ['hsm-backup:', 'a backup of the HSMs'],
  ['hsm:', 'the files of the HSMs'],
  ['backup:', 'the backup'],
];

const placeWords = (place: string): string =>
  places.find(([prefix]) => place.startsWith(prefix))?.[1] ?? place.replace(/^device:/, 'the device ');

/** Returns the sentences that replace the usual ones if the actor already has content under a legal order. */
export function explainByOrder({ world }: Judged, { parties }: Actor) {
  const found = world.each('disclosed').find(({ party }) => parties.includes(party));
  return (
    found && {
      because: `${found.party} has received content of it under order ${found.order}.`,
      noticed: 'The account has had notice of that order.',
      stops: 'A disclosure cannot be undone.',
    }
  );
}
