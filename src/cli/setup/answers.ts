/** Collects the answers of `lockholm init` from flags, a file and the terminal. */

import { homedir } from 'node:os';
import { messageOf } from '@lockholm/base/errors';
import { joinList } from '@lockholm/base/text/comma-list';
import { readYaml, type SettingInput, type SettingSources, settingInput } from '@lockholm/settings/sources';
import { asUsageError } from '../installation/settings-file.ts';
import { isPreviewSetting } from '../program/previews.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { ask, type Terminal } from '../terminal/prompt.ts';
import { type Answers, type Question, questions, unaskedSettings } from './questions.ts';

const all = [...questions, ...unaskedSettings];

/** Maps each answer that depends on another one to a description of what it requires. */
const NEEDS = {
  'seal-needs': 'the seal on this machine, and so no key host',
  'provider-jurisdiction': '--provider with a name',
  administrators: '--sign-in',
  'groups-claim': '--sign-in',
  'sign-in-operator': '--sign-in',
  'sign-in-jurisdiction': '--sign-in-operator with a name',
  approvals: '--custodians',
  'legal-orders': '--custodians',
  counsel: '--legal-orders yes',
  'notice-delay-days': '--legal-orders yes',
};

/**
 * Returns the validated answers from the flags and the `--answers` file. Flags take precedence. Throws
 * Failure.
 */
export function readAnswers(flags: Answers, source: Pick<SettingSources, 'configText'> = {}): Answers {
  const cwd = process.cwd();
  const { answers: file } = flags;
  // Accept the key `as`, because the configuration file of a key, HSM or volume host is also read as an
  // answers file.
  const names = { env: [], keys: [...all.map(({ key }) => key), 'as'] };
  const inFile =
    file === undefined ? undefined : asUsageError(() => readYaml(file, { cwd, ...source }, names));
  const answers: Record<string, string> = {};
  const fromFlag = (key: string) => {
    const flag = flags[key];
    return flag === undefined ? undefined : settingInput(flag, `--${key}`, cwd);
  };
  for (const question of all) {
    const input = fromFlag(question.key) ?? inFile?.get(question.key);
    const answer = input && parseAnswer(question, input);
    if (answer) answers[question.key] = answer;
  }
  return answers;
}

/** Returns the questions that apply, and have neither an answer nor a default. */
export const findMissingAnswers = (given: Answers, asked = questions): readonly Question[] =>
  asked.filter(({ key, applies, fallback }) => (applies?.(given) ?? true) && !(key in given) && !fallback);

/**
 * Adds the defaults to the answers. If a required answer is missing, it prompts for all unanswered questions,
 * or rejects with Failure if there is no terminal.
 */
export async function completeAnswers(
  given: Answers,
  terminal: Terminal,
  asked = questions,
): Promise<Answers> {
  const answers = { ...given };
  const applies = (question: Question) => question.applies?.(answers) ?? true;
  const isOpen = (question: Question) => applies(question) && !(question.key in answers);
  const missing = findMissingAnswers(given, asked);
  const flags = missing.map(({ key, takes, text }) => `\n  --${key} ${takes}: ${text}`).join('');
  const instead = `There is no terminal to ask on, so give these too:${flags}`;
  for (const question of asked) {
    if (!isOpen(question)) continue;
    const answer =
      missing.length > 0
        ? await askQuestion(question, answers, instead, terminal)
        : question.fallback?.(answers);
    if (answer) answers[question.key] = answer;
  }
  for (const [key, need] of Object.entries(NEEDS))
    if ((answers[key] ?? 'no') !== 'no' && !questions.some((each) => each.key === key && applies(each)))
      throw new Failure(`--${key} needs ${need}.`, EXIT_USAGE);
  return answers;
}

function askQuestion(question: Question, earlier: Answers, instead: string, on: Terminal): Promise<string> {
  const text = isPreviewSetting(question.key) ? `${question.text} (preview)` : question.text;
  const fallback = question.fallback?.(earlier);
  const prompt = `${text.charAt(0).toUpperCase()}${text.slice(1)}${fallback === undefined ? '' : ` [${fallback || 'none'}]`}: `;
  const parse = (line: string): string => {
    // Expand tildes, because typed answers do not pass through a shell.
    const typed = line.replace(/(?<=^|[,= "])~(?=\/)/g, homedir);
    const answer = parseAnswer(question, settingInput(typed, 'That answer', process.cwd())) || fallback;
    if (answer === undefined) throw new Error('This question needs an answer.');
    if (answer !== '') question.check?.(answer, earlier);
    return answer;
  };
  return ask(prompt, instead, parse, on);
}

function parseAnswer({ parse }: Question, { raw, folder, place }: SettingInput): string {
  const text = textOf(raw).trim();
  try {
    // A line feed in a path would add a line to the service unit.
    if (/\p{Cc}/u.test(text)) throw new Error('it has a control character');
    return text && parse(text, folder);
  } catch (error) {
    throw new Failure(
      `${place([])} is not valid: ${messageOf(error).replace(/\.$/, '')}.`,
      EXIT_USAGE,
      error,
    );
  }
}

/** Converts a YAML value to the text that the equivalent flag would have. */
function textOf(raw: unknown): string {
  if (typeof raw === 'boolean') return raw ? 'yes' : 'no';
  const items = [raw ?? ''].flat();
  if (items.some((item) => typeof item === 'object')) return JSON.stringify(raw);
  return Array.isArray(raw) ? joinList(raw.map(String)) : String(raw ?? '');
}
