/**
 * Builds the report on AWS accounts from live accounts, from AWS responses that an earlier run has saved (a
 * *recording*), or from a demo. The AWS SDK is loaded only for live accounts.
 */
import { EXIT_USAGE, Failure } from '@lockholm/base/failure';
import { LARGE_FILE, readTextFile } from '@lockholm/base/files/text-file';
import type { Interaction, LiveOptions } from './collect/live.ts';
import { Recording, RecordingError } from './collect/recording.ts';
import { RegionError, surveyAccount } from './collect/survey.ts';
import { demoRecording } from './demo.ts';
import { findingKinds } from './evaluate/findings.ts';
import { type AwsCheck, type AwsReport, buildAwsReport, parseAwsCheck } from './evaluate/report.ts';
import { needsTags, type Selection } from './evaluate/selection.ts';
import { parseSelector, SelectionError } from './selectors.ts';

export { type AwsCheck, type AwsReport, runAwsCheck } from './evaluate/report.ts';

/** The source of the accounts to examine. Without `demo` or `from`, live accounts are read. */
interface ExamineOptions extends LiveOptions {
  readonly demo?: boolean | undefined;
  /** The path of a recording to evaluate. */
  readonly from?: string | undefined;
  /** The path of an earlier recording to compare with. */
  readonly baseline?: string | undefined;
  /** Selectors, such as `kind:s3-bucket`. */
  readonly only?: readonly string[] | undefined;
  readonly except?: readonly string[] | undefined;
  /** Whether the caller will save the recording. */
  readonly isSaved: boolean;
}

interface Examination {
  readonly report: AwsReport;
  /** The responses from which the report was built. `format` returns the text of their file. */
  readonly recording: Pick<Recording, 'format'>;
}

/**
 * Collects and evaluates the settings of the accounts. A call that AWS refuses becomes a gap in the report.
 * Rejects if signing in fails, and with a Failure if an option or a recording is invalid.
 */
export async function examineAccounts(
  options: ExamineOptions,
  interaction: Interaction,
): Promise<Examination> {
  try {
    return await examine(options, interaction);
  } catch (error) {
    const isUsage = error instanceof RegionError || error instanceof SelectionError;
    throw isUsage ? new Failure(error.message, EXIT_USAGE) : error;
  }
}

/** Parses a condition of `--fail-if` for `runAwsCheck`. Throws a Failure if the condition is unknown. */
export function requireCheck(text: string): AwsCheck {
  const check = parseAwsCheck(text);
  if (check) return check;
  throw new Failure(
    `--fail-if takes permanently, until-revoked, or one of ${findingKinds.join(', ')}.`,
    EXIT_USAGE,
  );
}

async function examine(options: ExamineOptions, interaction: Interaction): Promise<Examination> {
  const selection = parseSelection(options);
  // Always collect tags for `--save`, so that a later run can select resources by tag.
  const reading = { withTags: Boolean(options.isSaved || (selection && needsTags(selection))) };
  const replay = async (recording: Recording) => {
    const { head } = recording;
    const surveys = await Promise.all(head.accounts.map((each) => surveyAccount(recording, each, reading)));
    return { recording, head, surveys };
  };
  const baseline = options.baseline ? await replay(await readRecording(options.baseline)) : undefined;
  const { recording, surveys } =
    options.demo || options.from
      ? await replay(options.from ? await readRecording(options.from) : demoRecording())
      : await (await import('./collect/live.ts')).examineLive(options, interaction, reading);
  return { recording, report: buildAwsReport(recording.head, surveys, { selection, baseline }) };
}

const parseSelection = ({ only = [], except = [] }: ExamineOptions): Selection | undefined =>
  only.length + except.length > 0
    ? { only: only.map(parseSelector), except: except.map(parseSelector) }
    : undefined;

async function readRecording(file: string): Promise<Recording> {
  try {
    return Recording.parse(await readTextFile(file, LARGE_FILE));
  } catch (error) {
    throw error instanceof RecordingError ? new Failure(`${file}: ${error.message}`, EXIT_USAGE) : error;
  }
}
