/** Declares who can read an off-site backup, for the custody report: docs/operations/off-site-backups.md. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../../base/errors.ts';
import { processUser } from '../../base/processes/process-user.ts';
import { OWN_HARDWARE } from '../../custody/laws.ts';
import { backupName, PULLED_COPY } from '../../custody/names.ts';
import { holdersIn } from '../../server/custody/records/pulled-copy.ts';
import type { Settings } from '../../server/settings/settings.ts';
import { DeclarationsFile, type Replacement } from '../custody/declarations-file.ts';
import { lawsIn, listOf } from '../custody/declared-answers.ts';
import { addedCopy } from '../custody/declared-copy.ts';
import { DeclaredNames, OURSELVES } from '../custody/declared-names.ts';
import { Failure } from '../failure.ts';
import type { Answers, Question } from '../init/questions.ts';
import { SETTINGS_COPY } from '../init/recovery-folder.ts';
import { callOperator, OperatorFailure } from '../operator-client.ts';
import { print, printNotice } from '../output.ts';
import { recordChange } from '../partial-changes.ts';

const companiesIn = (answer: string | undefined): readonly string[] =>
  listOf(answer).filter((name) => name !== OURSELVES && name !== OWN_HARDWARE);

function namesIn(answer: string): string {
  const names = listOf(answer);
  if (names.length === 0 || names.includes(OWN_HARDWARE)) throw new Error(`give "${OURSELVES}" or a name`);
  return names.join();
}

const lawQuestion = (key: string): Question => ({
  key: `${key}-law`,
  takes: '<laws>',
  text: `the jurisdiction of that ${key}, such as US`,
  parse(answer) {
    if (lawsIn(answer).length === 0) throw new Error('give a country');
    return lawsIn(answer).join();
  },
  applies: (answers) => companiesIn(answers[key]).length > 0,
});

/** None has a default, because a wrong guess would make the custody report understate access. */
export const holderQuestions: readonly Question[] = [
  {
    key: 'holder',
    takes: '<names>',
    text: `who administers the backup machine: "${OURSELVES}" for your own staff, or a company's name`,
    parse: namesIn,
  },
  lawQuestion('holder'),
  {
    key: 'provider',
    takes: '<name>',
    text: `the hosting provider of the backup machine, or "${OWN_HARDWARE}" if it is your own hardware`,
    parse: (answer) => (answer === OWN_HARDWARE ? answer : namesIn(answer)),
  },
  lawQuestion('provider'),
];

/**
 * Adds the holder and the hosting provider to the configuration file `config`, and to its copy in the
 * recovery folder if that is connected. Resolves once the running server has loaded them, and otherwise
 * rejects with Failure. Earlier holders and jurisdictions stay, because an earlier machine keeps its runs.
 */
export async function declareHolders(config: string, settings: Settings, answers: Answers): Promise<void> {
  const file = await DeclarationsFile.open(config);
  const about = { by: processUser(), at: new Date().toISOString().slice(0, 10) };
  const names = [...listOf(answers.holder), ...companiesIn(answers.provider)];
  const copy = addedCopy(names, {
    known: await DeclaredNames.open(settings.data),
    facts: file.facts,
    ...about,
  });
  const laws = ['holder', 'provider'].flatMap((key) =>
    companiesIn(answers[key]).flatMap((party) =>
      lawsIn(answers[`${key}-law`]).map((law) => ({ fact: 'law', party, law })),
    ),
  );
  // One fact at a time, so that a company that is both holder and provider is declared once.
  const changes: readonly Replacement[] = [
    { instead: copy.instead, facts: [] },
    ...[...copy.facts, ...laws].map((fact) => ({ instead: [], facts: [fact] })),
  ];
  const save = (target: DeclarationsFile): Promise<void> => {
    for (const change of changes) target.replace(change, about);
    return target.write();
  };
  const hadStart = file.facts.some(
    ({ fact, place }) => fact === 'pruned' && place === backupName(PULLED_COPY),
  );
  await save(file);
  recordChange(`The file ${config}`, 'declares who can read the off-site backup.');
  await requireInForce(settings.data, copy.facts);
  print(`The custody report now counts the off-site backup, held by ${[...new Set(names)].join(' and ')}.`);
  if (hadStart)
    printNotice(
      'The time from custody declare --pulled-since was removed. Declare it again after the first pull.',
    );

  if (settings.recoveryFolder === null) return;
  const saved = join(settings.recoveryFolder, SETTINGS_COPY);
  const advice = 'Connect the recovery folder, and run lockholm doctor to update its copy of the settings.';
  if (!existsSync(saved)) return printNotice(advice);
  await DeclarationsFile.open(saved)
    .then(save)
    .then(
      () => print(`Updated ${saved}.`),
      (error: unknown) => printNotice(`${saved} was not updated (${messageOf(error)}). ${advice}`),
    );
}

/** A reload can fail for other settings and still apply the facts, or succeed with another file. */
async function requireInForce(data: string, declared: Replacement['facts']): Promise<void> {
  const problem = await callOperator(data, 'ReloadSettings', {}).then(
    () => 'It reads another configuration file, or LOCKHOLM_FACTS overrides this one.',
    (error: unknown) => (error instanceof OperatorFailure ? error.message : Promise.reject(error)),
  );
  const { Facts } = await callOperator(data, 'GetStatus', {});
  const loaded = holdersIn(Facts.map(({ Fact, About }) => ({ fact: Fact, about: About })));
  if (declared.some(({ fact, party = '' }) => fact === 'reader' && !loaded.includes(party)))
    throw new Failure(`The server has not loaded the declaration, so no access was granted. ${problem}`);
}
