/** The step of `lockholm recover` for volumes and snapshots whose data is missing or outdated. */

import { writeRequest } from '../../client/approval-request.ts';
import { commandLine } from '../../client/command-line.ts';
import { callOperator } from '../../client/operator-client.ts';
import type { Step } from '../../restore/step.ts';
import { Failure } from '../../terminal/failure.ts';
import { printNotice } from '../../terminal/output.ts';

/** Returns the step. `accepted` is the value of `--accept-volume`. */
export async function findVolumeStep(data: string, accepted: string | undefined): Promise<readonly Step[]> {
  const { Losses, Outdated } = await callOperator(data, 'CheckVolumes', {});
  if (Losses === undefined) return [];
  if (accepted !== undefined) return [acceptStep(data, accepted)];
  const accept = (id: string) => `  ${commandLine({ data }, 'recover', '--accept-volume', id, '--yes')}`;
  const remedy = [
    'If you do not need the data, have its owner delete the volume or snapshot.',
    ...(Outdated.length === 0
      ? []
      : ['To keep an older or damaged volume as it is, and erase its better copy from the backup:']),
    ...Outdated.map(accept),
  ].join('\n');
  const run = () => Promise.reject(new Failure('No volume was changed. Choose one of the steps above.'));
  return [{ finding: Losses, remedy, needsChoice: true, run }];
}

const acceptStep = (data: string, VolumeId: string): Step => ({
  finding: `You have chosen the present content of ${VolumeId}.`,
  remedy: 'Accepting it erases the newer writes, or the undamaged blocks, of that volume from the backup.',
  async run(options) {
    // With `--request`, only write a request for multi-party approval.
    if (await writeRequest(data, 'AcceptVolume', { VolumeId }, options)) return false;
    await callOperator(data, 'AcceptVolume', { VolumeId });
    printNotice(`${VolumeId} keeps its present content. It has no current backup until its next capture.`);
    return (await callOperator(data, 'CheckVolumes', {})).Losses === undefined;
  },
});
