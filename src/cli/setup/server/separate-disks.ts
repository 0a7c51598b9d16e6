/** Keeps `lockholm init` from setting up a server that the loss of one disk would destroy. */
import { mountOf, readMounts, shareDisk } from '@lockholm/base/files/disks';
import { findSharedDisks, type SharedDisk } from '../../installation/shared-disks.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import type { Terminal } from '../../terminal/prompt.ts';
import { completeAnswers } from '../answers.ts';
import { planServer } from '../plan.ts';
import { type Answers, questions } from '../questions.ts';

const REMEDIES: Readonly<Record<SharedDisk['key'], string>> = {
  backup: 'Give --backup a folder on another disk, or s3://BUCKET/PREFIX, which needs no disk.',
  'recovery-folder': 'Give --recovery-folder a folder on a removable disk, and check that it is mounted.',
};

const FOR_A_TEST = 'For a test on a single disk, run the command with --allow-single-disk yes.';

/** The file systems on disks and network shares, as opposed to those of the kernel, and to read-only images. */
const DISK_TYPES =
  /^(?:ext[234]|xfs|btrfs|bcachefs|zfs|f2fs|vfat|exfat|ntfs3?|fuseblk|nfs4?|cifs|smb3|ceph|virtiofs)$/;

/** Returns the mount points of disks and network shares. */
const listDiskMounts = (): readonly string[] =>
  mountOf('/')
    ? [...new Set(readMounts().flatMap(({ type, point }) => (DISK_TYPES.test(type) ? point : [])))]
    : [];

const explain = (shared: readonly SharedDisk[]): string =>
  [
    'The loss or theft of one disk would destroy or reveal this server’s data.',
    ...shared.map(({ key, text }) => `  ${text}\n    ${REMEDIES[key]}`),
    FOR_A_TEST,
  ].join('\n');

/**
 * Returns answers in which the backup and the recovery folder have disks of their own. On a terminal, it asks
 * for those folders again. Otherwise it rejects with Failure.
 */
export async function requireSeparateDisks(given: Answers, terminal: Terminal): Promise<Answers> {
  for (let answers = given; ; ) {
    const { settings } = planServer(answers);
    const shared = findSharedDisks(settings);
    const [first] = shared;
    if (first === undefined) return answers;
    if (!terminal.input.isTTY) throw new Failure(`${explain(shared)}\nNothing was changed.`, EXIT_USAGE);
    const mounts = listDiskMounts().map(
      (point) => `\n  ${point}${shareDisk(point, settings.data) ? '  (has the data)' : ''}`,
    );
    terminal.output.write(`\n${explain(shared)}\nThese disks are mounted:${mounts.join('') || ' none'}\n`);
    answers = await askAgain(first.key, answers, terminal);
  }
}

/** Asks a question without its default, and then those that its answer makes necessary, as for a bucket. */
function askAgain(
  key: SharedDisk['key'],
  { [key]: _, ...others }: Answers,
  terminal: Terminal,
): Promise<Answers> {
  const asked = questions.filter((each) => each.key === key || each.key.startsWith(`${key}-`));
  return completeAnswers(
    others,
    terminal,
    asked.map(({ fallback: _, ...question }) => question),
  );
}
