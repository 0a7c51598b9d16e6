/** A report's statements about the log's checkpoint and its witnesses. */
import { TlogError } from '../../core/tlog/merkle.ts';
import type { LogTree, WitnessState } from '../../platform/audit/tree/contract.ts';
import { ONLY_IN_LOG } from './headline.ts';
import { joinWords } from './party-names.ts';
import type { ReportCheckpoint } from './report.ts';

export type ReportTree = Pick<LogTree, 'newest' | 'publish' | 'sign'>;

const MAX_AGE_MS = 1000;

/** A damaged tree yields a warning and no checkpoint, because the report is needed most after an attack. */
export async function describeLog(
  tree: ReportTree,
): Promise<{ readonly checkpoint?: ReportCheckpoint; readonly warnings: readonly string[] }> {
  try {
    const { note, key, size, witnesses } = (await tree.newest()) ?? (await tree.publish(MAX_AGE_MS));
    const cosigners = witnesses.filter((witness) => witness.size === size && !witness.disagrees);
    return {
      checkpoint: { note, key, witnesses: cosigners.map(nameOf) },
      warnings: witnesses
        .filter(({ disagrees }) => disagrees)
        .map(
          (witness) =>
            `The witness ${nameOf(witness)} claims to have seen a log that this one does not extend.`,
        ),
    };
  } catch (error) {
    if (!(error instanceof TlogError)) throw error;
    return {
      warnings: [`The log does not match its own tree, so this report is not signed: ${error.message}.`],
    };
  }
}

const nameOf = ({ key }: WitnessState): string => key.slice(0, key.indexOf('+'));

/** The server cannot know who runs a witness, so witnesses never improve `seenBy`. */
export function witnessSentence(checkpoint: ReportCheckpoint | undefined): string {
  const names = checkpoint?.witnesses ?? [];
  const protection =
    names.length === 0
      ? 'No witness has cosigned the log, so only a checkpoint that you saved would reveal a removed entry.'
      : `The log is cosigned by ${joinWords(names)}, which would reveal a removed entry; a witness that the operator runs proves nothing.`;
  return `${protection} An entry that is dropped before the next checkpoint, or never written, goes unnoticed.`;
}

/** Adds how far the log can be trusted, if only the log would show an access. */
export const noticedWithWitnesses = async (noticed: string, tree: ReportTree): Promise<string> =>
  noticed === ONLY_IN_LOG ? `${noticed} ${witnessSentence((await describeLog(tree)).checkpoint)}` : noticed;
